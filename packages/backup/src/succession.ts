/** Decides whether a writer may begin a history, and records why it began. Only some causes let it become current by itself. */

import { assert } from "@etcd-ts/api";
import type { CancelSignal } from "@etcd-ts/client";
import type { Survey } from "./candidates.js";
import type { History } from "./catalogue.js";
import { markOf } from "./current/marks.js";
import { type Cause, maySucceed, type Origin, writeOrigin } from "./current/objects.js";
import { isInLine, lineOf } from "./current/standing.js";
import { writeFirstRecord } from "./current/write-record.js";
import { BackupError } from "./error.js";
import type { Lineage } from "./lineage.js";
import type { Repository } from "./repository.js";
import type { MemberJournal } from "./source-member.js";
import { type Verdict, verdict } from "./verdict.js";
import type { Provenance, Writer } from "./writer.js";

/**
 * Whether a member that continues none of the store's histories may begin a new one.
 * - `same-cluster`: it may if the store is empty or has backups of its cluster id.
 * - `refuse`: the same, except that it may not if its data contradicts those backups.
 * - `allow`: it always may.
 * - `unless-proven`: it always may. It may also have been restored, so keys from before a compaction prove no history.
 */
export type NewHistoryPolicy = "refuse" | "same-cluster" | "allow" | "unless-proven";

export interface Beginning {
  readonly history: string;
  /** The history that the member may belong to, but cannot prove. */
  readonly unproven?: { readonly history: string; readonly isRelated: boolean } | undefined;
}

export interface BeginningFacts {
  readonly policy: NewHistoryPolicy;
  readonly clusterId: bigint;
  /** The cluster id of each history in the store. */
  readonly clusterIds: readonly (bigint | undefined)[];
  /** The verdict on the first candidate. It is undefined if no history has the member's cluster id. */
  readonly first: Lineage | undefined;
}

/** Decides whether a member that continues no history may begin one. A refusal's reason says whose backups the store has. */
export function judgeBeginning({ policy, clusterId, clusterIds, first }: BeginningFacts): Verdict<"begin" | "refuse"> {
  const others = [...new Set(clusterIds.map((id) => id?.toString(16)))].join(", ");
  if (clusterIds.length === 0) return verdict("begin", "the store is empty");
  if (policy === "allow" || policy === "unless-proven") return verdict("begin", "a new history is expected");
  if (first === undefined) return verdict("refuse", `cluster ${others}, not of cluster ${clusterId.toString(16)}`);
  if (first.kind === "differs" && policy === "refuse") return verdict("refuse", `another history: ${first.reason}`);
  return verdict("begin", "the store has backups of this cluster id");
}

/** A restored cluster may begin a history in the store that it was restored from, although it has a new id. */
export function policyFor(
  { predecessor }: Provenance,
  found: Pick<Survey, "histories">,
  policy: NewHistoryPolicy,
): NewHistoryPolicy {
  return found.histories.some(({ id }) => id === predecessor) ? "allow" : policy;
}

export interface OriginFacts {
  readonly hasForked: boolean;
  /** Why the history has a predecessor. `proof` means that the member can neither prove nor rule out that history. */
  readonly event: "force" | "proof" | "restore" | "none";
  readonly isPredecessorInLine: boolean;
  /** Since the current history was recorded, an emptied cluster with this id has begun a history. */
  readonly wasEmptied: boolean;
  /** The member has older keys of the predecessor, has written it last, or has its last position in the journal. */
  readonly isProbable: boolean;
  readonly isMember: boolean;
}

export function judgeOrigin({ event, ...facts }: OriginFacts): Verdict<Cause> {
  if (facts.hasForked) return verdict("fork", "another cluster has written to the member's history");
  // `other` lets restores go on, because `doctor` warns of a member. Nothing warns of a client, so `unknown` makes them refuse.
  if (event === "none" && facts.isMember) return verdict("other", "the cluster was emptied, or is another one");
  if (event === "none") return verdict("unknown", "a client cannot know where the cluster comes from");
  if (!facts.isPredecessorInLine) return verdict("unknown", "the predecessor is not in the line of succession");
  if (event === "force" && facts.wasEmptied) return verdict("unknown", "the cluster was emptied before it was forced");
  if (event === "force") return verdict("force", "the cluster was started with --force-new-cluster");
  if (event === "restore") return verdict("restore", "the cluster was restored from the predecessor");
  if (facts.isProbable) return verdict("proof", "the cluster has probably gone on from the predecessor");
  return verdict("unknown", "an emptied cluster may have overtaken its backups");
}

/** Another writer has begun a history of the cluster during this backup. The next attempt can continue it. */
export class SecondBeginningError extends BackupError {}

/** The member no longer leads, so it leaves a new history to its successor. That is no failure of the backup. */
export class DeposedError extends BackupError {}

/** Call this before a new history is stored. Two successors of one history would keep each other from becoming current. */
export async function refuseSecondBeginning(
  repository: Repository,
  { histories, member }: Survey,
  signal: CancelSignal | undefined,
): Promise<void> {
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
  writer: Writer,
  signal: CancelSignal | undefined,
): Promise<void> {
  const { predecessor: restored, predecessorRevision: revision, predecessorMark } = writer;
  await writeFirstRecord(repository, found.standing, signal);
  if (found.histories.some(({ id }) => id === history)) return;
  // A store's first history needs no origin. A restore is still noted, in case the files are later copied to the predecessor's store.
  if (found.histories.length === 0) {
    if (restored !== undefined) await repository.recordSuccession(history, restored, signal, revision);
    return;
  }
  const { from, ...facts } = await originFacts(unproven, found, writer);
  const { kind: cause } = judgeOrigin(facts);
  const write = (predecessor?: string, origin?: Origin): Promise<void> =>
    writeOrigin(repository.store, history, { cause, predecessor, ...origin }, signal);
  // A restore is recorded even if it cannot become current, so that its revisions are never taken for the original's.
  if (cause === "unknown" && facts.event === "restore") return write(restored, { revision });
  if (!maySucceed(cause)) return write();
  assert(from !== undefined, "a history that may become current has a predecessor in the line of succession");
  if (cause === "proof") return write(from.id);
  const now = await markOf(repository.store, from, signal);
  if (cause === "force") return write(from.id, { mark: now });
  // The cluster may have been restored from a copy of the store that has no sign of life.
  const mark = { ...(predecessorMark ?? now), token: predecessorMark?.token || now.token };
  return write(from.id, { revision, mark });
}

/** `from` is the predecessor, if it is in the line of succession. */
async function originFacts(
  unproven: Beginning["unproven"],
  { standing, candidates, member }: Survey,
  { predecessor: restored, ...writer }: Writer,
): Promise<OriginFacts & { readonly from: History | undefined }> {
  const ids = candidates.map(({ history }) => history.id);
  let [event, id]: [OriginFacts["event"], string | undefined] = [restored === undefined ? "none" : "restore", restored];
  if (writer.isForced === true && ids.length > 0) [event, id] = ["force", ids.find((each) => isInLine(standing, each))];
  else if (unproven !== undefined && unproven.history !== restored) [event, id] = ["proof", unproven.history];
  const [from] = lineOf(standing, id);
  const fitsJournal = event === "proof" && from !== undefined && hasPassed(from, await member.journalAfter(0));
  return {
    ...{ from, event, hasForked: writer.hasForked === true, isMember: writer.member !== undefined },
    isPredecessorInLine: from !== undefined,
    wasEmptied: ids.some(
      (each) => standing.origins.get(each)?.cause === "other" && !standing.record?.known.includes(each),
    ),
    isProbable: unproven?.isRelated === true || writer.lastHistory === id || fitsJournal,
  };
}

/** How far the clocks of members, and the times at which they apply an entry, may be apart. */
const skewMsMax = 5000;

/** Whether the member's journal shows that it was at the position of the history's last file at that file's time. */
function hasPassed({ newest }: History, journal: MemberJournal | undefined): boolean {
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
