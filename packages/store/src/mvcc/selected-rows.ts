/**
 * Finds the rows of some ranges of keys through the index. A watcher that resumes usually wants few of the rows that were
 * written meanwhile, and a scan would read them all.
 */

import { Budget } from "../budget.js";
import { encodeTombstone } from "../records/record.js";
import type { SelectedRows, WantedRange } from "../watch/source.js";
import type { KeyIndex, Located } from "./key-index.js";
import { notInRing } from "./record-ring.js";
import type { RecordStore } from "./record-store.js";

interface Row extends Located {
  readonly slot: number;
  readonly tombstone: boolean;
}

/** See `WatchSource.selectRows`. Rows above `current` are not published, and are left out. */
export function selectRows(
  index: KeyIndex,
  records: RecordStore,
  ranges: Iterable<WantedRange>,
  { current, unitsMax }: { readonly current: number; readonly unitsMax: number },
): SelectedRows | undefined {
  const found: Row[] = [];
  const add = (slot: number, main: number, sub: number, tombstone: boolean): void => {
    if (main <= current) found.push({ slot, main, sub, tombstone, created: 0, version: 0, position: notInRing });
  };
  const budget = new Budget(unitsMax);
  for (const { key, end, isRange, minRevision } of ranges) {
    budget.left--;
    index.visitRowsSince(key, isRange ? end : `${key}\0`, minRevision, budget, add);
    if (budget.spent) return undefined;
  }
  // Ranges may overlap.
  const rows = found.sort(compare).filter((row, at) => at === 0 || compare(found[at - 1] as Row, row) !== 0);
  return {
    fetch(fetches) {
      for (const row of rows) if (!row.tombstone) records.fetch(row, fetches);
    },
    scan(visit) {
      for (const row of rows) {
        const record = row.tombstone ? encodeTombstone(index.keyOf(row.slot)) : records.record(row);
        if (!visit(row.main, row.sub, row.tombstone, record)) return;
      }
    },
  };
}

function compare(a: Row, b: Row): number {
  return a.main - b.main || a.sub - b.sub;
}
