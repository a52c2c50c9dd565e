/** Visits the keys of an interval that exist at a revision, in slices. */

import type { Budget, Task } from "../budget.js";
import type { KeyIndex, KeyVisitor } from "./key-index.js";
import type { RecordStore } from "./record-store.js";

/** Keys [lo, hi); `hi` undefined = no upper bound. */
export interface KeyInterval {
  readonly lo: string;
  readonly hi: string | undefined;
  /** Exactly the key `lo`. */
  readonly point: boolean;
}

/** The keys that a task reads, and what it reads them with. */
export interface KeyScan {
  readonly index: KeyIndex;
  readonly records: RecordStore;
  readonly interval: KeyInterval;
  readonly atRevision: number;
  readonly budget: Budget;
}

/** The first key after `key` in byte order. */
export function keyAfter(key: string): string {
  return `${key}\0`;
}

/**
 * Calls `onLive` with the slot of each key of the interval that is live at the revision, in key order, with
 * `index.located` set, until it returns false. The visitor may delete the key it is given.
 */
export function* visitLive(
  { index, interval, atRevision, budget }: Omit<KeyScan, "records">,
  onLive: KeyVisitor,
  order: "ascending" | "descending" = "ascending",
): Task<void> {
  let { lo, hi } = interval;
  if (interval.point) {
    // The hash table finds one key several times as fast as a search.
    const slot = index.slotOf(lo);
    budget.left--;
    if (slot >= 0 && index.locate(slot, atRevision)) onLive(slot);
    if (budget.spent) yield;
    return;
  }
  for (;;) {
    let last: string | undefined;
    const visitor = (slot: number): boolean => {
      budget.left -= 0.2;
      if (index.locate(slot, atRevision)) {
        budget.left -= 0.8;
        if (!onLive(slot)) return false;
      }
      if (!budget.spent) return true;
      last = index.keyOf(slot);
      return false;
    };
    if (order === "ascending") index.visit(lo, hi, visitor);
    else index.visitDescending(lo, hi, visitor);
    if (last === undefined) return;
    if (order === "ascending") lo = keyAfter(last);
    else hi = last;
    yield;
  }
}

/** How many records a range fetches at once. It waits at least one event-loop iteration for each such part. */
export const fetchedAhead = 512;

/** As `visitLive`, for a visitor that reads the records of at most `count` keys. They are fetched before it gets them. */
export function* visitRecords(scan: KeyScan, count: number, onLive: KeyVisitor): Task<void> {
  const { index, records, interval, budget } = scan;
  let left = count;
  for (let lo: string | undefined = interval.lo; lo !== undefined && left > 0;) {
    const fetches = records.fetchesOf(budget);
    let next: string | undefined;
    if (fetches === undefined) {
      // The reads themselves may show that the file is no longer in memory.
      yield* visitLive({ ...scan, interval: { ...interval, lo } }, (slot) => {
        if (records.fetchesOf(budget) !== undefined) next = index.keyOf(slot);
        else left--;
        return next === undefined && onLive(slot);
      });
      lo = next;
      continue;
    }
    let ahead = Math.min(left, fetchedAhead);
    left -= ahead;
    yield* visitLive({ ...scan, interval: { ...interval, lo } }, (slot) => {
      if (ahead-- > 0) records.fetch(index.located, fetches);
      else next = index.keyOf(slot);
      return next === undefined;
    });
    if (fetches.pending > 0) yield;
    yield* visitLive({ ...scan, interval: { ...interval, lo, hi: next ?? interval.hi } }, (slot) => {
      if (onLive(slot)) return true;
      next = undefined;
      return false;
    });
    lo = next;
  }
}
