/** Finds the backup that the founders of a new cluster restore. */

import { createHash } from "node:crypto";
import { type History, highestRevisionIn, lastFileOf } from "./catalogue.js";
import { ancestryOf, replaces } from "./current/inferred.js";
import { readOrigin } from "./current/objects.js";
import { defaultHistory, readStanding, type Standing } from "./current/standing.js";
import { BackupError } from "./error.js";
import { hashOf } from "./key-hash.js";
import { OpenChain } from "./open-chain.js";
import { Pacer } from "./pacer.js";
import { readText } from "./records.js";
import { type Repository, successionNameOf } from "./repository.js";
import { type FoundRestorePoint, findRestorePoint } from "./restoring.js";
import { type Verdict, verdict } from "./verdict.js";

export interface FoundingBackup {
  readonly point: FoundRestorePoint;
  /**
   * Identifies the history, the Raft index, the revision and the keys. Founders with the same fingerprint have the same
   * state.
   */
  readonly fingerprint: string;
  /** The new cluster must begin above it. */
  readonly highestRevision: number;
}

export interface FoundingChoice {
  readonly history?: string | undefined;
  /** One of these chooses an earlier state than the latest. */
  readonly revision?: number | undefined;
  readonly time?: Date | undefined;
  /** The id of a cluster that other founders are already running. */
  readonly runningClusterId?: bigint | undefined;
}

/** A state of a history, by default its latest, with all its keys read and verified. Rejects as `findRestorePoint` does. */
export async function findFoundingBackup(repository: Repository, choice: FoundingChoice): Promise<FoundingBackup> {
  const { runningClusterId, time } = choice;
  const standing = await readStanding(repository);
  const { histories } = standing;
  // A founder that starts late must not count the backups that the others have made since.
  const isOwn = ({ clusterId }: History): boolean => runningClusterId !== undefined && clusterId === runningClusterId;
  const others = histories.filter((history) => !isOwn(history));
  const ownIds = histories.filter(isOwn).map(({ id }) => id);
  const predecessor = histories.find(
    (each) => isOwn(each) && !ownIds.includes(each.predecessor ?? each.id),
  )?.predecessor;
  const point = await findRestorePoint(repository, choice.revision, { history: choice.history ?? predecessor, time });
  if (predecessor !== point.history.id)
    await refuseStaleChoice(repository, { ...standing, histories: others }, point, choice);
  const { chain, revision, history } = point;
  const bounds = { revision, compactRevision: revision };
  const hash = await OpenChain.use(chain, new Pacer(), (backup) => hashOf(backup, bounds));
  // The files after a chosen time or revision do not matter, and may differ from founder to founder.
  const index =
    (choice.revision ?? time) === undefined ? lastFileOf(chain).origin?.index : (point.index ?? lastIndexOf(point));
  // The fingerprint goes into the cluster id, and so into the names of files, which must not depend on encrypted data. Backups
  // without a keyed proof reveal more than their hash anyway, so they keep the fingerprint that founders of 1.0.0 compute.
  const isSecret = (await repository.headerOf({ ...chain.full, kind: "full" }))?.keyedProof !== undefined;
  const facts = [history.id, index ?? 0, revision, isSecret ? 0 : hash];
  const fingerprint = createHash("sha256").update(facts.join(" ")).digest("hex").slice(0, 32);
  return { point, fingerprint, highestRevision: highestRevisionIn(histories) };
}

/**
 * A `--restore-from` that names another store than the founder's own may be left over from a restore, after which the cluster
 * has gone on in its own store. Rejects with `BackupError` then. `own` is what that store holds.
 */
export async function refuseEarlierStore(
  source: Repository,
  { history }: FoundRestorePoint,
  own: Standing,
  abandoned: readonly string[],
): Promise<void> {
  const { current, undecided, histories } = own;
  // A cluster that has gone back deliberately writes an undecided history, so `--abandon-history` acts only once.
  const successors = histories.filter(
    (each) => (each === current || undecided.includes(each)) && ancestryOf(each, histories).has(history.id),
  );
  const latest = successors.findLast(({ id }) => !abandoned.includes(id));
  if (latest === undefined) return;
  // The source is the same store or a copy of it, and `refuseStaleChoice` has judged the flags.
  if ((await source.histories()).some(({ id }) => id === latest.id)) return;
  const { last, takenAt } = latest.newest;
  throw new BackupError(
    `history ${history.id} was restored before, and the cluster has gone on in its own backup store, in history ${latest.id}, ` +
      `up to revision ${last} at ${takenAt.toISOString()}; to restore that, set --restore-from to that store; ` +
      `to go back deliberately, add --abandon-history=${successors.map(({ id }) => id).join()}`,
  );
}

/** Leases, users and roles of a history's last revision can still change. */
function lastIndexOf({ history: { newest }, revision }: FoundRestorePoint): number | undefined {
  return newest.last === revision ? newest.origin?.index : undefined;
}

/** The state that a founder's `--restore-*` flags choose. `revision` is undefined if they give only a history. */
interface Chosen {
  readonly history: History;
  readonly revision: number | undefined;
}

/**
 * Flags stay in place long after a restore. Following them again would drop all that has happened since. `successor` succeeds the
 * chosen history, from the revision `restored` on. A refusal's reason is the advice to the operator.
 */
export function judgeChoice(
  standing: Standing,
  { history, revision }: Chosen,
  { successor, restored }: { readonly successor: History; readonly restored: number },
): Verdict<"restore" | "name-revision" | "name-successor" | "remove-flags"> {
  const defaultId = defaultHistory(standing)?.id;
  const { last } = history.newest;
  const hasGoneOn = last !== restored && !replaces({ ...successor, hasSucceeded: true }, history, standing.histories);
  const isSameCluster = successor.clusterId === history.clusterId;
  const nameRevision = `history ${history.id} has gone on too; to restore its latest backup, add --restore-revision=${last}`;
  const nameSuccessor = `to restore the successor, set --restore-history=${successor.id} and remove --restore-revision and --restore-time`;
  const removeFlags = "to restore the latest backup, remove --restore-history, --restore-revision and --restore-time";
  if (revision === undefined && defaultId === history.id) return verdict("restore", "the flags change nothing");
  if (revision !== undefined && revision !== restored) return verdict("restore", "it has not been restored before");
  if (hasGoneOn && isSameCluster) return verdict("restore", "the successor began for lack of proof, not by a restore");
  if (hasGoneOn) return verdict("name-revision", nameRevision);
  if (defaultId === undefined || defaultId === history.id) return verdict("name-successor", nameSuccessor);
  return verdict("remove-flags", removeFlags);
}

async function refuseStaleChoice(
  { store }: Repository,
  standing: Standing,
  { history, revision }: FoundRestorePoint,
  choice: FoundingChoice,
): Promise<void> {
  const chosen = { history, revision: (choice.revision ?? choice.time) === undefined ? undefined : revision };
  if (chosen.revision === undefined && choice.history === undefined) return;
  for (const successor of standing.histories.filter(({ predecessor }) => predecessor === history.id).reverse()) {
    const origin = standing.origins.get(successor.id);
    const restored =
      (await readOrigin(store, origin, undefined)).revision ??
      Number(await readText(store, successionNameOf(successor.id, history.id), undefined));
    const { kind, reason } = judgeChoice(standing, chosen, { successor, restored });
    if (kind === "restore") continue;
    const { last, takenAt } = successor.newest;
    // The flags may be left over even if they were never followed, as when the cluster was recovered instead.
    const [past, way] =
      origin?.cause === "force" || origin?.cause === "proof"
        ? ["has ended", `add --restore-revision=${history.newest.last}`]
        : ["was restored before", "choose another revision or time"];
    throw new BackupError(
      `history ${history.id} ${past}, and history ${successor.id} has succeeded it, up to revision ${last} at ` +
        `${takenAt.toISOString()}; ${reason}; ` +
        `to go back deliberately, ${way}, or use "etcdctl backup set-current" or "etcdutl snapshot restore"`,
    );
  }
}
