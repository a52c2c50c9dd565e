/** Decides which backup has a revision, how exactly, and its rows. */

import { latin1FromBytes, StringMap } from "@etcd-ts/api";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import { encodeLeaseRow, encodeRevisionKey, leaseRowKey, type StatePart, statePartOf } from "@etcd-ts/store";
import { isLater } from "./backup-file.js";
import { type Chain, type History, lastFileOf, lastRevision } from "./catalogue.js";
import { ancestryOf } from "./current/inferred.js";
import { markOf } from "./current/marks.js";
import { missingEndOf } from "./current/missing-end.js";
import { type Mark, readSignOfLife, type SignOfLife } from "./current/objects.js";
import { chooseHistory, readStanding } from "./current/standing.js";
import { BackupError, EncryptedFileError, isUnreadable } from "./error.js";
import { candidatesText, type KnownMoment, momentAtTime, TooEarlyError } from "./moment-at-time.js";
import { type BucketVisitor, OpenChain } from "./open-chain.js";
import { withoutOtherKeys } from "./other-keys.js";
import { Pacer } from "./pacer.js";
import { openLastReadable } from "./readable-chain.js";
import { type Backups, prefetch, type Repository, withStableListing } from "./repository.js";
import { type StateAtRevision, type StateTarget, stateAtRevision } from "./state-at-revision.js";
import { stateParts } from "./unversioned-state.js";

/** What can be restored: a chain up to one of its revisions. */
export interface RestorePoint {
  readonly chain: Chain;
  readonly revision: number;
  /** The state after this Raft entry, which a backup has a timestamp of. Default: the revision's last entry. */
  readonly index?: number | undefined;
  /** The history that the chain is part of. */
  readonly history?: History | undefined;
}

export interface FoundRestorePoint extends RestorePoint {
  readonly history: History;
  /** The time at which the first backup with the revision was taken. */
  readonly takenAt: Date;
  /** When the cluster had this state, if it was chosen by time. */
  readonly stateTime: Date | undefined;
  readonly isAuthEnabled: boolean;
  /** The parts of the state that may have been different at the revision. Keys and all other parts are exact. */
  readonly approximate: readonly StatePart[];
  /**
   * It is set when the backups do not show which revision the cluster had at the chosen time. It had one from `first`,
   * which is restored, to `last`. Without `last`, the backups end before the time.
   */
  readonly candidateRevisions?: { readonly first: number; readonly last: number | undefined } | undefined;
  /** How far the history had come. The restored cluster's backup needs it as `predecessorMark`. */
  readonly mark?: Mark | undefined;
  /** Sentences for the operator: what is approximate, and which file was done without. */
  readonly warnings: readonly string[];
  /** Those of the warnings that say that the keys may not be the ones that were asked for. */
  readonly keyWarnings?: readonly string[] | undefined;
}

export interface RestoreChoice {
  /** The id of a history. Default: the current one. */
  readonly history?: string | undefined;
  /**
   * Chooses by time instead of by revision: it restores the last state that the cluster is known to have had at this
   * time or before.
   */
  readonly time?: Date | undefined;
}

/** A lease that no backup has seen gets this TTL, in seconds. */
const unknownTtl = 60;

const approximationTexts: Readonly<Record<StatePart, string>> = {
  auth: "users, roles and whether authentication is on are approximate: they are those of a nearby backup",
  leases: `leases are approximate: they are those of a nearby backup, and a key's lease that no backup has seen gets ${unknownTtl} seconds`,
  alarms: "alarms are approximate: they are those of a nearby backup",
  compaction: "the compaction revision is approximate: more or fewer earlier revisions may be readable",
};

/**
 * Finds the backup that has a revision most exactly, or the last backup if `wanted` is undefined. All files that it
 * needs have the right checksums. Rejects with a `BackupError` that names the cause and the last revision that can be
 * restored instead.
 */
export function findRestorePoint(
  backups: Backups,
  wanted: number | undefined,
  choice: RestoreChoice = {},
): Promise<FoundRestorePoint> {
  return withStableListing(backups, async (repository) => {
    const { store } = repository;
    const standing = await readStanding(repository);
    const whole = chooseHistory(store.location, standing, choice.history);
    const mark = await markOf(store, whole, undefined);
    const { history, skipped } = await withoutOtherKeys(whole);
    const histories = standing.histories.map((each) => (each === whole ? history : each));
    const point = await search(repository, history, histories, wanted, choice.time);
    // The file that was left out may have later changes that made no revision.
    const isCutShort = point.revision === whole.newest.last && isLater(whole.newest, history.newest);
    const approximate = isCutShort ? stateParts : point.approximate;
    const texts = approximate.map((part) => approximationTexts[part]);
    const warnings = new Set([...skipped, ...point.warnings, ...(point.keyWarnings ?? []), ...texts]);
    return { ...point, mark, approximate, warnings: [...warnings] };
  });
}

/** Returns why a restore that names no history and no revision would refuse to choose, if it would. No backup is read. */
export async function refusalToChoose(repository: Repository): Promise<string | undefined> {
  const { location } = repository.store;
  const standing = await readStanding(repository);
  try {
    refuseMixedFormats(location, chooseHistory(location, standing, undefined));
    return undefined;
  } catch (error) {
    if (error instanceof BackupError) return error.message;
    throw error;
  }
}

/**
 * After a downgrade, an earlier release continues the chain in backup format 1 past the newest file in backup format 2. That chain has
 * later keys but may have older users and roles, so neither is the default.
 */
function refuseMixedFormats(directory: string, history: History): void {
  const last = highestRevisionOf(history);
  if (last <= history.newest.last) return;
  throw new BackupError(
    `${directory} has files in backup format 2 up to revision ${history.newest.last}, and in backup format 1, where only keys are ` +
      `exact, up to revision ${last}; choose one with --revision`,
  );
}

function highestRevisionOf({ files }: History): number {
  return files.reduce((highest, file) => Math.max(highest, file.last), 0);
}

async function search(
  repository: Repository,
  history: History,
  histories: readonly History[],
  wanted: number | undefined,
  time: Date | undefined,
): Promise<FoundRestorePoint> {
  const { store } = repository;
  const directory = store.location;
  if (wanted !== undefined && time !== undefined) throw new BackupError("choose a revision or a time, not both");
  const moment = time && (await momentIn(history, histories, time, await readSignOfLife(store, history.id, undefined)));
  if (wanted === undefined && moment === undefined) refuseMixedFormats(directory, history);
  const last = highestRevisionOf(history);
  const revision = moment?.revision ?? wanted ?? last;
  const target = { revision, index: moment?.index, history };
  const needsAll = wanted === undefined && (moment === undefined || moment.index !== undefined);
  if (!Number.isSafeInteger(revision) || revision < 1 || revision > last) {
    throw new BackupError(`${directory} has no backup of revision ${revision}; the last is ${last}`);
  }
  const causes = new Set<string>();
  let best: FoundRestorePoint | undefined;
  for (const chain of candidatesFor(history, revision)) {
    await prefetch([chain.full, ...chain.changes.filter(({ first }) => first <= revision + 1)]);
    const found = await OpenChain.use(chain, new Pacer(), (backup) => provenStateAt(backup, target)).catch(
      (error: unknown) => {
        // An older chain that is not encrypted must not take the place of this one.
        if (error instanceof EncryptedFileError) throw error;
        if (!isUnreadable(error)) throw error;
        causes.add(error.message);
      },
    );
    if (found?.unreadable !== undefined) causes.add(found.unreadable.message);
    // Later full backups are compacted at least as far.
    if (found === undefined && causes.size === 0) break;
    if (found === undefined || (found.isCutShort && needsAll)) continue;
    // A time in backup format 1 names only a revision. A later backup knows the last state of that revision, not the one at that time.
    const isOfLaterTime = moment !== undefined && moment.index === undefined && found.lastFile.origin !== undefined;
    const approximate = isOfLaterTime ? stateParts : found.approximate;
    if (best === undefined || approximate.length < best.approximate.length) {
      best = pointOf({ ...target, chain, stateTime: moment?.time }, { ...found, approximate }, [...causes]);
    }
    if (best.approximate.length === 0) break;
  }
  if (best !== undefined && moment?.candidates !== undefined) {
    const { candidates } = moment;
    return { ...best, candidateRevisions: candidates, keyWarnings: [candidatesText(candidates)] };
  }
  if (best !== undefined) {
    if (wanted !== undefined || moment !== undefined) return best;
    const missingEnd = await missingEndOf(repository, history, undefined);
    return { ...best, keyWarnings: [...laterThan(history, histories), ...(missingEnd ? [missingEnd.text] : [])] };
  }
  const failure = await failureOf(directory, history, revision, causes);
  throw new BackupError(failure + adviceOnEarlier(history, histories, revision));
}

/** Returns the warnings for a restore of a history's latest state, if the cluster may have continued in another history. */
export function laterThan({ id: own, clusterId, newest }: History, histories: readonly History[]): readonly string[] {
  return histories
    .filter((other) => other.newest.takenAt > newest.takenAt)
    .filter((other) => other.predecessor === own || other.clusterId === clusterId)
    .map(({ id, clusterId: otherId, newest: { last, takenAt } }) => {
      const relation = otherId === clusterId ? "has the same cluster id and" : "comes from this one and has";
      return `history ${id} ${relation} a later backup: revision ${last} at ${takenAt.toISOString()}`;
    });
}

/** Only of a history's predecessors, and of revisions before it: otherwise the same number may mean other data. */
function adviceOnEarlier(history: History, histories: readonly History[], revision: number): string {
  if (revision >= (history.files[0]?.last ?? 0)) return "";
  const ids = ancestryOf(history, histories);
  const earlier = histories.find(
    (other) => other !== history && ids.has(other.id) && candidatesFor(other, revision).length > 0,
  );
  return earlier === undefined
    ? ""
    : `; that is history ${history.id}, and an earlier one may have the revision: --history=${earlier.id}`;
}

async function momentIn(
  history: History,
  histories: readonly History[],
  time: Date,
  lastSign: SignOfLife | undefined,
): Promise<KnownMoment> {
  try {
    return await momentAtTime(history, time, lastSign);
  } catch (error) {
    const earlier = histories.filter(
      (other) => other !== history && other.files.some(({ takenAt }) => takenAt <= time),
    );
    if (!(error instanceof TooEarlyError) || earlier.length === 0) throw error;
    const covering = earlier.filter(({ newest }) => newest.takenAt >= time);
    const flags = (covering.length > 0 ? covering : earlier.slice(-1)).map(({ id }) => `--history=${id}`);
    throw new BackupError(
      `${error.message}; that is history ${history.id}, and an earlier one has the time: ${flags.join(" or ")}`,
    );
  }
}

async function provenStateAt(backup: OpenChain, target: StateTarget): Promise<StateAtRevision | undefined> {
  const found = await stateAtRevision(backup, target);
  const last = backup.chain.changes.findLast((file) => found !== undefined && !isLater(file, found.lastFile));
  if (last !== undefined) await backup.checkProof(last, (await backup.fullState()).compactRevision);
  return found;
}

/** First the chains that lead up to the revision, newest first; then the full backups after it, nearest first. */
function candidatesFor({ chains }: History, revision: number): readonly Chain[] {
  const before = chains.filter((chain) => chain.full.last <= revision && revision <= lastRevision(chain));
  return [...before.reverse(), ...chains.filter(({ full }) => full.last > revision)];
}

function pointOf(
  point: RestorePoint & Pick<FoundRestorePoint, "history" | "stateTime">,
  { state, approximate, lastFile }: StateAtRevision,
  causes: readonly string[],
): FoundRestorePoint {
  const { history, revision } = point;
  const { takenAt } =
    lastFile.last === revision ? lastFile : (history.files.find(({ last }) => last >= revision) ?? lastFile);
  const warnings = [...causes, ...approximate.map((part) => approximationTexts[part])];
  return { ...point, takenAt, isAuthEnabled: state.isAuthEnabled, approximate, warnings };
}

async function failureOf(directory: string, history: History, revision: number, causes: Set<string>): Promise<string> {
  const before = history.chains.filter(({ full }) => full.last <= revision);
  const { readable, unreadable } = await openLastReadable(before, new Pacer());
  await readable?.backup.close();
  const end = readable === undefined ? undefined : lastFileOf(readable.backup.chain);
  const gap = history.gaps.find(({ next }) => end === undefined || isLater(next, end));
  if (unreadable !== undefined) causes.add(unreadable.message);
  if (gap !== undefined) causes.add(gap.message);
  if (causes.size === 0) causes.add("it was compacted before a backup was taken, or its backup was removed");
  const next = history.chains.find(({ full }) => full.last > revision);
  const instead = [
    ...(end === undefined ? ["no earlier revision can be restored"] : []),
    ...(end !== undefined && end.last < revision ? [`the last restorable revision is ${end.last}`] : []),
    ...(next === undefined ? [] : [`the next full backup is of revision ${next.full.last}`]),
  ];
  return `cannot restore revision ${revision} of ${directory}: ${[...causes, ...instead].join("; ")}`;
}

/**
 * Rows of all buckets of etcd's database, those of `key` in order; a promise is waited for before the next. Rejects when
 * a file is damaged.
 */
export async function eachRow(point: RestorePoint, visit: BucketVisitor): Promise<void> {
  const { chain, revision } = point;
  await OpenChain.use(chain, new Pacer(), async (backup) => {
    const found = await stateAtRevision(backup, point);
    if (found === undefined) throw new BackupError(`revision ${revision} is compacted in ${chain.full.path}`);
    await backup.eachFullRow((bucket, key, value) =>
      statePartOf(bucket, key) === undefined ? visit(bucket, key, value) : undefined,
    );
    const leaseOfKey = new StringMap<bigint>();
    const checksLeases = found.approximate.includes("leases");
    await backup.eachRecord(revision, ({ main, sub, isTombstone, value }) => {
      if (checksLeases) noteLeaseOfKey(leaseOfKey, value);
      return visit("key", encodeRevisionKey(main, sub, isTombstone), value);
    });
    // A key whose lease does not exist would never expire.
    for (const id of new Set(leaseOfKey.values())) {
      if (found.state.has("lease", leaseRowKey(id))) continue;
      const ttl = found.leaseTtls.get(id) ?? unknownTtl;
      found.state.set("lease", leaseRowKey(id), encodeLeaseRow({ id, ttl, remainingTtl: 0 }));
    }
    for (const { bucket, key, value } of found.state.rows()) await visit(bucket, key, value);
  });
}

/** A deletion's record has no lease. */
function noteLeaseOfKey(leaseOfKey: StringMap<bigint>, record: Uint8Array): void {
  const { key, lease } = decodeKeyValue(record);
  if (lease === 0n) leaseOfKey.delete(latin1FromBytes(key));
  else leaseOfKey.set(latin1FromBytes(key), lease);
}
