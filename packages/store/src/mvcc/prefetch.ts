/** Which records a range is going to read from the backend, found from the index alone. */

import type { KeyIndex } from "./key-index.js";
import type { KeyInterval } from "./range.js";
import type { RecordRing } from "./record-ring.js";

/** Keys that are looked at: two pages of a Kubernetes list, in a few milliseconds. */
const keysMax = 1000;

/** Of the first live keys of the interval, but for those whose records are in the ring. */
export function firstStoredRevisions(
  index: KeyIndex,
  ring: RecordRing,
  {
    interval,
    atRevision,
    limit,
  }: { readonly interval: KeyInterval; readonly atRevision: number; readonly limit: number },
): { readonly main: number; readonly sub: number }[] {
  const revisions: { main: number; sub: number }[] = [];
  let seen = 0;
  let live = 0;
  const add = (slot: number): boolean => {
    if (slot >= 0 && index.locate(slot, atRevision)) {
      const { main, sub, position } = index.located;
      if (!ring.holds(position)) revisions.push({ main, sub });
      if (++live === limit) return false;
    }
    return ++seen < keysMax;
  };
  if (interval.point) add(index.slotOf(interval.lo));
  else index.visit(interval.lo, interval.hi, add);
  return revisions;
}
