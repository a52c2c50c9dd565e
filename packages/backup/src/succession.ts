/** Where a new history comes from. That decides whether it can become the current one by itself. */

import type { CancelSignal } from "@etcd-ts/client";
import type { NewHistoryPolicy, RunResult } from "./backup-run.js";
import { type Candidate, positionOf, type Survey } from "./candidates.js";
import type { History } from "./catalogue.js";
import { writeFirstRecord } from "./current/decide.js";
import { type Mark, type Origin, type OriginName, writeOrigin } from "./current/objects.js";
import { isSpare, lineOf, markOf } from "./current/standing.js";
import { isEncrypted } from "./encoding.js";
import { BackupError } from "./error.js";
import { canFollow } from "./lineage.js";
import type { ObjectStore } from "./object-store.js";
import { contradicts, type Finding } from "./proof-check.js";
import type { Repository } from "./repository.js";
import type { MemberJournal } from "./source-member.js";

/** What a member that backs itself up knows of its cluster's past. */
export interface Provenance {
  /** The member's name and address, which `listBackups` reports as the writer. */
  readonly member?: string | undefined;
  /** The history that the cluster was founded from. The store may then have backups of that other cluster. */
  readonly predecessor?: string | undefined;
  /** The revision of `predecessor` that was restored. */
  readonly predecessorRevision?: number | undefined;
  /** The `mark` of the restore point. */
  readonly predecessorMark?: Mark | undefined;
  /** The history that the member has last backed this data directory up into. */
  readonly lastHistory?: string | undefined;
  /** The cluster was started with `--force-new-cluster`, and has not been backed up since. */
  readonly isForced?: boolean | undefined;
}

export interface Writer extends Provenance {
  /** It is false for a single backup by a client. */
  readonly isRepeated: boolean;
  /** The writer has left its history, because another cluster has written to it. */
  readonly hasForked?: boolean | undefined;
}

/** How far the clocks of members, and the times at which they apply an entry, may be apart. */
const skewMsMax = 5000;

/** A store that has the cluster's predecessor is not another cluster's. */
export function policyFor(
  { predecessor }: Provenance,
  { histories }: Pick<Survey, "histories">,
  policy: NewHistoryPolicy,
): NewHistoryPolicy {
  return histories.some(({ id }) => id === predecessor) ? "allow" : policy;
}

/** The histories that a writer must not continue, whatever its data proves. */
export function closedHistories({ standing }: Survey, { isForced, isRepeated }: Writer): ReadonlyMap<string, Finding> {
  const closed = new Map<string, Finding>();
  for (const { id } of standing.histories) {
    // A forced cluster may be a copy of one that still runs, and has the same id and the same data.
    if (isForced === true) closed.set(id, contradicts("the cluster was started with --force-new-cluster"));
    else if (isRepeated && isSpare(standing, id)) closed.set(id, contradicts(`history ${id} was set aside`));
  }
  return closed;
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

/** Call this before a run's file is stored. `found` is from before the run. */
export async function recordOrigin(
  repository: Repository,
  result: Pick<RunResult, "history" | "unproven">,
  found: Survey,
  writer: Writer,
  signal: CancelSignal | undefined,
): Promise<void> {
  const { store } = repository;
  const { history } = result;
  await writeFirstRecord(repository, found.standing, signal);
  if (found.histories.some(({ id }) => id === history)) return;
  if (found.histories.length === 0) {
    // The files may be copied to the store that has the predecessor.
    const { predecessor, predecessorRevision } = writer;
    if (predecessor !== undefined) await repository.recordSuccession(history, predecessor, signal, predecessorRevision);
    return;
  }
  await writeOrigin(store, history, await originOf(store, result, found, writer, signal), signal);
}

async function originOf(
  store: ObjectStore,
  { unproven }: Pick<RunResult, "unproven">,
  { standing, candidates, member }: Survey,
  writer: Writer,
  signal: CancelSignal | undefined,
): Promise<Origin & Omit<OriginName, "name">> {
  const { predecessor, predecessorRevision: revision, predecessorMark } = writer;
  const unknown = { cause: "unknown", predecessor: undefined } as const;
  if (writer.hasForked === true) return { ...unknown, cause: "fork" };
  if (writer.isForced === true && candidates.length > 0) {
    // A cluster that was emptied must not become current by being forced afterwards.
    const last = candidates.find(({ history: { id } }) => lineOf(standing, id).length > 0)?.history;
    const isStranger = ({ history: { id } }: Candidate): boolean =>
      standing.origins.get(id)?.cause === "other" && standing.record?.known.includes(id) !== true;
    if (last === undefined || candidates.some(isStranger)) return unknown;
    return { cause: "force", predecessor: last.id, mark: await markOf(store, last, signal) };
  }
  const lost = candidates.find(({ history }) => history.id === unproven?.history);
  if (lost !== undefined && lost.history.id !== predecessor) {
    if (lineOf(standing, lost.history.id).length === 0) return unknown;
    const journal = await member.journalAfter(0);
    // That nothing contradicts the history is not enough: an emptied cluster can overtake its backups unseen.
    const isProbable =
      unproven?.isRelated === true ||
      writer.lastHistory === lost.history.id ||
      (journal !== undefined && isProbablePredecessor(lost.history, journal));
    return isProbable ? { cause: "proof", predecessor: lost.history.id } : unknown;
  }
  // A member reports that its history is not current. Nobody may read what a timer prints, so a restore has to ask.
  if (predecessor === undefined) return writer.member === undefined ? unknown : { ...unknown, cause: "other" };
  const [restored] = lineOf(standing, predecessor);
  if (restored === undefined) return { cause: "unknown", predecessor, revision };
  const now = await markOf(store, restored, signal);
  // A copy of the store has no token.
  const mark = { ...(predecessorMark ?? now), token: predecessorMark?.token || now.token };
  return { cause: "restore", predecessor, revision, mark };
}

/** The history that a backup would have continued, had there been a proof. Undefined unless the backup has begun one. */
export function interruptedBy(result: RunResult, { candidates: [latest] }: Survey): History | undefined {
  if (!result.isNewHistory || latest === undefined) return undefined;
  const isPossible = hasNoProof(latest) && canFollow(latest.position, positionOf(result.file));
  return result.isRelated === true || isPossible ? latest.history : undefined;
}

function hasNoProof({ header, history }: Candidate): boolean {
  return header === undefined && isEncrypted(history.newest);
}

/**
 * Whether a history is probably the member's: its journal shows that it was at
 * the last file's position at that file's time. That is not enough to continue the history. It only lets the member's new
 * history become current.
 */
function isProbablePredecessor({ newest }: History, { start, end, timestamps }: MemberJournal): boolean {
  const index = newest.origin?.index;
  const time = newest.takenAt.getTime();
  if (index === undefined || index < start.index || index > end.index) return false;
  if ((timestamps[0]?.timeMs ?? Number.POSITIVE_INFINITY) > time) return false;
  // Each revision takes an entry.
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
