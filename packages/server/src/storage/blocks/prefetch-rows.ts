/** Has the blocks that hold some rows prefetched, a level of the tree at a time, since a branch names the blocks below it. */

import { blockKey } from "./root.js";
import type { TreeReader } from "./tree-reader.js";

export interface PrefetchParts {
  readonly store: { prefetchBlocks?(keys: readonly Uint8Array[]): Promise<void> | undefined };
  /** The current one, which changes with each commit; undefined once the database is closed. */
  reader(): TreeReader | undefined;
  readonly table: number;
}

/** Each commit replaces branches, so a descent might never end. */
const roundsMax = 4;

/** See `Database.prefetch`. */
export function prefetchRows(
  parts: PrefetchParts,
  keys: readonly Uint8Array[],
  fetched: Set<number> = new Set(),
  round = 1,
): Promise<void> | undefined {
  const reader = parts.reader();
  const ids = new Set<number>();
  const unfinished: Uint8Array[] = [];
  try {
    for (const key of keys) {
      const block = reader?.firstUnfetched(parts.table, key, fetched);
      if (block === undefined) continue;
      ids.add(block.id);
      if (!block.isLeaf) unfinished.push(key);
    }
  } catch {
    // The read that follows meets the same damage and reports it.
    return undefined;
  }
  if (ids.size === 0) return undefined;
  const fetching = parts.store.prefetchBlocks?.([...ids].map(blockKey));
  if (unfinished.length === 0 || round === roundsMax) return fetching;
  for (const id of ids) fetched.add(id);
  return fetching?.then(() => prefetchRows(parts, unfinished, fetched, round + 1));
}
