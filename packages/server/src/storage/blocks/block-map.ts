/**
 * The map of blocks: all that data format 2 needs of a file. It stores bytes under keys in the tables of `blockTableNames`,
 * and knows nothing of rows, checksums or staging. LMDB implements it in platform/.
 */

import type { Batch, Committed, DatabaseRowVisitor, DatabaseSize, ScrubPosition } from "../../database.js";
import type { Prefetcher } from "./block-fetcher.js";
import type { BlockReads } from "./block-source.js";
import type { Root } from "./root.js";
import type { ScrubReport } from "./scrub.js";
import type { WriteOptions } from "./tree-writer.js";

export interface BlockMap extends BlockReads, Partial<BlockFile> {
  /** Rows have the same limit as in data format 1, so that a conversion moves none to the table `overflow`. */
  readonly keySizeMax: number;
  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void;
  /** Carries out one durable transaction. Reads may see it early, and do see it after `refresh`. */
  commit(batch: Batch): Promise<Committed>;
  refresh(): void;
  pin(): ReadTransaction;
  size(): DatabaseSize;
  close(): Promise<void>;
}

/** While it is open, no page that a commit frees can be used again. */
export interface ReadTransaction extends BlockReads {
  release(): void;
}

/**
 * What a map in a real file adds. The methods for another thread return undefined when the work is too small for that,
 * and reject with `BlockDamage`.
 */
export interface BlockFile {
  readonly prefetcher: Prefetcher | undefined;
  /** Calls `writeBlocks`, and commits the result. */
  commitOffLoop(
    root: Root,
    batch: Batch,
    options?: BlockCommitOptions,
  ): Promise<Committed & { readonly root: Root }> | undefined;
  /** Calls `scrubBlocks`. */
  scrubOffLoop(root: Root, from: ScrubPosition | undefined, bytesMax: number): Promise<ScrubReport> | undefined;
  isInPlace(): boolean;
  diskFreeBytes(): number | undefined;
}

export type BlockCommitOptions = Pick<WriteOptions, "isStaged" | "removal">;
