/**
 * A new history beside one that its cluster was founded from, or beside one that is probably the member's, but cannot be proved:
 * only older keys are left of it, or an earlier release has encrypted it without a proof.
 */

import type { CancelSignal } from "@etcd-ts/client";
import type { NewHistoryPolicy, RunResult } from "./backup-run.js";
import { type Candidate, positionOf, type Survey } from "./candidates.js";
import type { History } from "./catalogue.js";
import { isEncrypted } from "./encoding.js";
import { canFollow } from "./lineage.js";
import type { Repository } from "./repository.js";
import type { MemberJournal } from "./source-member.js";

/** What `--restore-from` has restored. */
interface Origin {
  readonly predecessor?: string | undefined;
  readonly predecessorRevision?: number | undefined;
}

/** How far the clocks of members, and the times at which they apply an entry, may be apart. */
const skewMsMax = 5000;

/** A store that has the cluster's predecessor is not another cluster's. */
export function policyFor({ predecessor }: Origin, { histories }: Survey, policy: NewHistoryPolicy): NewHistoryPolicy {
  return histories.some(({ id }) => id === predecessor) ? "allow" : policy;
}

/** To be called before a new history gets its first file. */
export async function recordSuccession(
  repository: Repository,
  { history, isRelated }: RunResult,
  { candidates: [latest], member }: Survey,
  { predecessor, predecessorRevision }: Origin,
  signal: CancelSignal | undefined,
): Promise<void> {
  if (latest === undefined) {
    if (predecessor === undefined) return;
    // Also in an empty store, whose files may be copied to the one that has the predecessor.
    return repository.recordSuccession(history, predecessor, signal, predecessorRevision);
  }
  const journal = hasNoProof(latest) ? await member.journalAfter(0) : undefined;
  if (isRelated === true || (journal !== undefined && isProbablePredecessor(latest.history, journal))) {
    await repository.recordSuccession(history, latest.history.id, signal);
  }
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
 * the last file's position at that file's time. That is not enough to continue the history. It only makes the member's new
 * history the default of a restore.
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
