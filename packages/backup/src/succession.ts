/** Carries on a store whose encrypted files an earlier release wrote. They have no proof, so a new history has to follow them. */

import type { CancelSignal } from "@etcd-ts/client";
import type { Survey } from "./candidates.js";
import type { History } from "./catalogue.js";
import { isEncrypted } from "./encoding.js";
import type { Repository } from "./repository.js";
import type { MemberJournal } from "./source-member.js";

/** How far the clocks of members, and the times at which they apply an entry, may be apart. */
const skewMsMax = 5000;

/** To be called before a new history gets its first file. */
export async function succeedUnproven(
  repository: Repository,
  history: string,
  { candidates: [latest], member }: Survey,
  signal: CancelSignal | undefined,
): Promise<void> {
  if (latest === undefined || latest.header !== undefined || !isEncrypted(latest.history.newest)) return;
  const journal = await member.journalAfter(0);
  if (journal === undefined || !isProbablePredecessor(latest.history, journal)) return;
  await repository.recordSuccession(history, latest.history.id, signal);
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
