/** One transaction of LMDB, as the event loop and the commit worker make it. Batches are described in backend/batch.ts. */

import { diskRoomAt } from "@etcd-ts/backup/disk-room";
import type { Batch, Committed } from "../../database.js";

export type CommitTimes = NonNullable<Committed["took"]>;

/** What LMDB tells of a table, and of the whole file with it. */
export interface TableStats {
  readonly pageSize: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
  readonly lastPageNumber: number;
  readonly root: Omit<TableStats, "root" | "free" | "lastPageNumber">;
  readonly free: Omit<TableStats, "root" | "free" | "lastPageNumber">;
}

interface HasStats {
  getStats(): unknown;
}

/** Thrown by `checkSpace`. */
export class SpaceShortage extends Error {}

/**
 * lmdb-js may abort the process when a full disk refuses a page, so a commit that might not fit is not begun. A small
 * row takes twice its bytes at most, in pages half full, and a large one has pages of its own, of which only the last is
 * not full. Besides, each operation changes a page that is there already, which is written elsewhere, and for all of
 * them together those are the branch and leaf pages of the tables at most.
 */
export function checkSpace(
  batch: Batch,
  { root, tables }: { readonly root: HasStats; readonly tables: readonly HasStats[] },
  { directory, freeMin }: { readonly directory: string; readonly freeMin: number },
): void {
  const { pageSize } = root.getStats() as TableStats;
  let bytes = 0;
  let operations = 0;
  for (const block of batch) {
    const header = new DataView(block.buffer, block.byteOffset, block.byteLength);
    for (let at = 0; at < block.length; operations++) {
      const size = 7 + header.getUint16(at + 1, true) + header.getUint32(at + 3, true);
      bytes += size + Math.min(size, 2 * pageSize);
      at += size;
    }
  }
  const free = diskRoomAt(directory)?.freeBytes;
  if (free === undefined || free >= bytes + operations * pageSize + freeMin) return;
  const treePages = tables
    .map((table) => table.getStats() as TableStats)
    .reduce((sum, { treeBranchPageCount, treeLeafPageCount }) => sum + treeBranchPageCount + treeLeafPageCount, 0);
  const needed = bytes + Math.min(operations, treePages) * pageSize + freeMin;
  if (free < needed) throw new SpaceShortage(`${free} bytes are free of ${needed}`);
}

/** A table as batches change it. */
interface WrittenTable {
  put(key: Uint8Array, value: Uint8Array): unknown;
  remove(key: Uint8Array): unknown;
}

/** One transaction, which is on disk when this returns. */
export function commitBatch(
  batch: Batch,
  parts: {
    readonly root: { transactionSync(change: () => void): unknown };
    readonly tables: readonly WrittenTable[];
  },
): CommitTimes {
  const beganMs = performance.now();
  let changedMs = beganMs;
  parts.root.transactionSync(() => {
    for (const block of batch) carryOut(block, parts.tables);
    changedMs = performance.now();
  });
  return { changeMs: changedMs - beganMs, writeMs: performance.now() - changedMs };
}

function carryOut(block: Uint8Array, tables: readonly WrittenTable[]): void {
  const header = new DataView(block.buffer, block.byteOffset, block.byteLength);
  for (let at = 0; at < block.length;) {
    const operation = header.getUint8(at);
    const keyEnd = at + 7 + header.getUint16(at + 1, true);
    const valueEnd = keyEnd + header.getUint32(at + 3, true);
    const table = tables[operation & 0x7f];
    const key = block.subarray(at + 7, keyEnd);
    if (operation < 0x80) void table?.put(key, block.subarray(keyEnd, valueEnd));
    else void table?.remove(key);
    at = valueEnd;
  }
}
