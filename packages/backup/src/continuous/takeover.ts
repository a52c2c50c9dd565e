/**
 * Which history a member can continue from names alone, without a download or a private key.
 *
 * The member's journal says when it was at which position. If it was already running when a history's last file was written,
 * and was at that file's position at that time, the file is of its own cluster. A cluster that started again empty or restored
 * has no journal from that time. In any doubt the caller compares the data instead (lineage.ts).
 */

import { createHash } from "node:crypto";
import type { History } from "../catalogue.js";
import { lastFileOf } from "../catalogue.js";
import type { MemberJournal } from "../source-member.js";

/** How far the clocks of members, and the times at which they apply an entry, may be apart. */
const skewMsMax = 5000;

/** `journal` is the member's whole journal. */
export function witnessedHistory(
  histories: readonly History[],
  clusterId: bigint,
  journal: MemberJournal,
): History | undefined {
  const witnessed = histories.filter((history) => history.clusterId === clusterId && isWitnessed(history, journal));
  const [history] = witnessed;
  return witnessed.length === 1 && history !== undefined && isRestorable(history) ? history : undefined;
}

/** Whether a chain leads to the history's last file. */
export function isRestorable({ chains, newest }: History): boolean {
  const chain = chains.at(-1);
  return chain?.state !== undefined && lastFileOf(chain).origin?.index === newest.origin?.index;
}

/** Two members that find the same store choose the same id, so a change of leader during the first backup makes no fork. */
export function nextHistoryId(location: string, histories: readonly History[], clusterId: bigint): string {
  const known = [location, clusterId, ...histories.map(({ id }) => id).sort()];
  return createHash("sha256").update(known.join("\n")).digest("hex").slice(0, 8);
}

function isWitnessed({ newest }: History, { start, end, timestamps }: MemberJournal): boolean {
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
