/** Decides whether a writer may begin a history, and records why it began. Only some causes let it become current by itself. */

import { assert } from "@etcd-ts/api";
import { replacesAll, type Survey } from "./candidates.js";
import type { History } from "./catalogue.js";
import { markOf } from "./current/marks.js";
import { type Cause, maySucceed, type Origin, writeOrigin } from "./current/objects.js";
import { causeOf, isInLine, lineOf } from "./current/standing.js";
import { writeFirstRecord } from "./current/write-record.js";
import { BackupError } from "./error.js";
import type { Lineage } from "./lineage.js";
import type { Signal } from "./object-store.js";
import type { Repository } from "./repository.js";
import type { MemberJournal } from "./source-member.js";
import { type Verdict, verdict } from "./verdict.js";

export interface Beginning {
  readonly history: string;
  /** The history that the member may belong to, but cannot prove. */
  readonly unproven?: { readonly history: string; readonly isRelated: boolean } | undefined;
}

/**
 * Decides whether a member that continues no history may begin one. `first` is the verdict on the first candidate, if there is
 * any. A refusal's reason says whose backups the store has.
 */
export function judgeBeginning(
  { histories, member, policy }: Pick<Survey, "histories" | "member" | "policy">,
  first: Lineage | undefined,
): Verdict<"begin" | "refuse"> {
  const own = member.source.clusterId.toString(16);
  const others = [...new Set(histories.map(({ clusterId }) => clusterId?.toString(16)))].join(", ");
  if (histories.length === 0) return verdict("begin", "the store is empty");
  if (policy === "allow" || policy === "unless-proven") return verdict("begin", "a new history is expected");
  if (first === undefined) return verdict("refuse", `cluster ${others}, not of cluster ${own}`);
  if (first.kind === "differs" && policy === "refuse") return verdict("refuse", `another history: ${first.reason}`);
  return verdict("begin", "the store has backups of this cluster id");
}

interface Descent {
  /** Why the history has a predecessor. `proof` means that the member can neither prove nor rule out that history. */
  readonly event: "force" | "proof" | "restore" | "none";
  /** The predecessor, if it is in the line of succession. */
  readonly from: History | undefined;
  /** The member has older keys of the predecessor, has written it last, or has its last position in the journal. */
  readonly isProbable: boolean;
}

export function judgeOrigin(found: Survey, { event, from, isProbable }: Descent): Verdict<Cause> {
  const { standing, candidates, writer } = found;
  const isMember = writer.member !== undefined;
  const wasEmptied = candidates.some(
    ({ history: { id } }) => causeOf(standing, id) === "other" && !standing.record?.known.includes(id),
  );
  if (writer.hasForked === true) return verdict("fork", "another cluster has written to the member's history");
  // `other` lets restores go on, because `doctor` warns of a member. Nothing warns of a client, so `unknown` makes them refuse.
  if (event === "none" && isMember) return verdict("other", "the cluster was emptied, or is another one");
  if (event === "none") return verdict("unknown", "a client cannot know where the cluster comes from");
  if (from === undefined) return verdict("unknown", "the predecessor is not in the line of succession");
  if (event === "force" && wasEmptied) return verdict("unknown", "the cluster was emptied before it was forced");
  if (event === "force") return verdict("force", "the cluster was recovered, or started with --force-new-cluster");
  if (event === "restore") return verdict("restore", "the cluster was restored from the predecessor");
  if (isProbable) return verdict("proof", "the cluster has probably gone on from the predecessor");
  return verdict("unknown", "an emptied cluster may have overtaken its backups");
}

/** Another writer has begun a history of the cluster during this backup. The next attempt can continue it. */
export class SecondBeginningError extends BackupError {}

/** The member no longer leads, so it leaves a new history to its successor. That is no failure of the backup. */
export class DeposedError extends BackupError {}

/** Call this before a new history is stored. Two successors of one history would keep each other from becoming current. */
export async function refuseSecondBeginning(repository: Repository, found: Survey, signal: Signal): Promise<void> {
  const { histories, member } = found;
  const isNew = ({ id, clusterId }: History): boolean =>
    clusterId === member.source.clusterId && !histories.some((each) => each.id === id);
  const other = (await repository.histories(signal)).find(isNew);
  if (other !== undefined) throw new SecondBeginningError(`another writer has begun history ${other.id} meanwhile`);
}

/** Call this before the first file of any backup is stored. `found` is from before that backup. */
export async function recordOrigin(
  repository: Repository,
  { history, unproven }: Beginning,
  found: Survey,
  signal: Signal,
): Promise<void> {
  const { predecessor: restored, predecessorRevision: revision, predecessorMark } = found.writer;
  await writeFirstRecord(repository, found.standing, signal);
  if (found.histories.some(({ id }) => id === history)) return;
  // A store's first history needs no origin. A restore is still noted, in case the files are later copied to the predecessor's store.
  if (found.histories.length === 0) {
    if (restored !== undefined) await repository.recordSuccession(history, restored, signal, revision);
    return;
  }
  const descent = await descentOf(found, unproven);
  const { event, from } = descent;
  const { kind: cause } = judgeOrigin(found, descent);
  const write = (predecessor?: string, origin?: Origin): Promise<void> =>
    writeOrigin(repository.store, history, { cause, predecessor, ...origin }, signal);
  // A restore is recorded even if it cannot become current, so that its revisions are never taken for the original's.
  if (cause === "unknown" && event === "restore") return write(restored, { revision });
  if (!maySucceed(cause)) return write();
  assert(from !== undefined, "a history that may become current has a predecessor in the line of succession");
  if (cause === "proof") return write(from.id);
  const now = await markOf(repository.store, from, signal);
  if (cause === "force") return write(from.id, { mark: now });
  // The cluster may have been restored from a copy of the store that has no sign of life.
  const mark = { ...(predecessorMark ?? now), token: predecessorMark?.token || now.token };
  return write(from.id, { revision, mark });
}

async function descentOf(found: Survey, unproven: Beginning["unproven"]): Promise<Descent> {
  const { standing, candidates, member, writer } = found;
  const { predecessor: restored } = writer;
  const ids = candidates.map(({ history }) => history.id);
  let [event, id]: [Descent["event"], string | undefined] = [restored === undefined ? "none" : "restore", restored];
  if (writer.isForced === true && ids.length > 0) [event, id] = ["force", ids.find((each) => isInLine(standing, each))];
  // As after a forced start, the operator has chosen this cluster over the backed-up data.
  else if (restored === undefined && replacesAll(found)) [event, id] = ["force", standing.current?.id];
  else if (unproven !== undefined && unproven.history !== restored) [event, id] = ["proof", unproven.history];
  const [from] = lineOf(standing, id);
  const fitsJournal = event === "proof" && from !== undefined && hasPassed(from, await member.journalAfter(0));
  return { event, from, isProbable: unproven?.isRelated === true || writer.lastHistory === id || fitsJournal };
}

/** How far the clocks of members, and the times at which they apply an entry, may be apart. */
const skewMsMax = 5000;

/** Whether the member's journal shows that it was at the position of the history's last file at that file's time. */
export function hasPassed({ newest }: History, journal: MemberJournal | undefined): boolean {
  if (journal === undefined) return false;
  const { start, end, timestamps } = journal;
  const index = newest.origin?.index;
  const time = newest.takenAt.getTime();
  if (index === undefined || index < start.index || index > end.index) return false;
  if ((timestamps[0]?.timeMs ?? Number.POSITIVE_INFINITY) > time) return false;
  // Each revision takes at least one Raft entry.
  const fits = (position: typeof start): boolean => {
    const [entries, revisions] = [position.index - index, position.revision - newest.last];
    return Math.min(0, entries) <= revisions && revisions <= Math.max(0, entries);
  };
  const isTimely = (timeMs: number, revision: number): boolean => timeMs < time + skewMsMax || revision >= newest.last;
  return (
    fits(start) &&
    fits(end) &&
    timestamps.every(({ timeMs, position = start }) => fits(position) && isTimely(timeMs, position.revision))
  );
}
