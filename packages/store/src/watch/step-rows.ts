/** Chooses the rows that a step of catching up reads. */

import type { CatchUpQueue } from "./catch-up-queue.js";
import type { SelectedRows, WatchSource } from "./source.js";

/**
 * Returns only the rows that the round's watchers want, if they are few, and otherwise all rows from revision `lo` on, or
 * from where the last step stopped within it.
 */
export function rowsOfStep(source: WatchSource, queue: CatchUpQueue, lo: number, rowsMax: number): SelectedRows {
  const end = source.currentRevision() + 1;
  const within = queue.within !== undefined && queue.within.main >= lo ? queue.within : undefined;
  // The index may have forgotten rows of the compacted revision that a watcher still gets.
  const maySelect = within === undefined && lo > source.compactRevision() && lo >= queue.scansUntil;
  // A scan reads at least one row for each revision, so the search never costs more than the scan that it may save.
  const unitsMax = Math.min(rowsMax, end - lo);
  if (maySelect) {
    const selected = source.selectRows(queue.round, unitsMax);
    if (selected !== undefined) return selected;
    // A step with large values ends after a few rows, and each would repeat the search.
    queue.scansUntil = lo + unitsMax;
  }
  const { main, sub } = within ?? { main: lo, sub: 0 };
  return {
    fetch: (fetches) => source.fetchRecords(main, sub, rowsMax, fetches),
    scan: (visit) => source.scanRecords(main, sub, end, visit),
  };
}
