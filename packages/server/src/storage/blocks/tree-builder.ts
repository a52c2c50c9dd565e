/**
 * Builds the tree of one table from left to right, out of new rows and of whole subtrees that stay as they are. It holds
 * one unfinished block for each level, and stores a block when it is full or when a subtree follows it.
 */

import { assert, compareBytes } from "@etcd-ts/api";
import { TableDigest } from "../checksums/table-digest.js";
import { assertDescribes, Block, blockKind, type Children, type Codec, type Entry, encodeBlock } from "./block.js";
import { BlockBuffer } from "./block-buffer.js";
import { encodeReference, type Reference } from "./reference.js";
import type { Tree } from "./root.js";

/** How blocks are cut. Readers take any cut, so these may change without a new format. */
export interface BlockLimits {
  /** The most bytes of keys and values that are collected, unless they are one row. If they do not compress, they make two leaves. */
  readonly leafBytes: number;
  /** Where a leaf ends whose values compress, because a read decodes the rows before its own. See `endsCompressedLeaf`. */
  readonly compressedLeafBytes: number;
  /** At most 224, so that a reference with its deleted rows fits into the root. */
  readonly leafRows: number;
  /** 2 to 255. */
  readonly branchEntries: number;
  /** A smaller leaf is not compressed: it would take its page all the same. */
  readonly compressedBytesMin: number;
}

export const blockLimits: BlockLimits = {
  leafBytes: 64 << 10,
  compressedLeafBytes: 16 << 10,
  leafRows: 128,
  branchEntries: 62,
  compressedBytesMin: 2048,
};

/** Whether a compressed leaf of `bytes` ends before a row of `nextBytes`. Less than half a leaf would waste much of its page. */
export function endsCompressedLeaf({ compressedLeafBytes }: BlockLimits, bytes: number, nextBytes: number): boolean {
  return bytes + nextBytes > compressedLeafBytes && bytes * 2 >= compressedLeafBytes;
}

export interface Subtree {
  /** No key in it is smaller, and every key before it is. */
  readonly key: Uint8Array;
  readonly reference: Reference;
}

/** Stores a block, whose bytes are valid during the call only, and returns its new id. */
export type StoreBlock = (bytes: Uint8Array) => number;

type BlockSize = Pick<Reference, "entries" | "rows" | "bytes">;

type LeafKind = Pick<Block, "isPlain">;

/** The subtrees of one height that have no parent yet. Most are runs of an old branch, which are copied as bytes. */
interface Level {
  readonly parts: Children[];
  count: number;
}

const pageBytes = 4096;
/** This covers LMDB's header of a large value, and the header of a leaf with one row. */
const leafOverheadBytes = 40;

const buffer = new BlockBuffer();
const allocate = (size: number): Uint8Array => buffer.take(size);

export class TreeBuilder {
  readonly #codec: Codec;
  readonly #limits: BlockLimits;
  readonly #store: StoreBlock;
  #rows: Entry[] = [];
  #rowBytes = 0;
  /** Whether the first of these rows were enough for a compressed leaf, but did not compress. */
  #isIncompressible = false;
  /** By height. */
  readonly #levels: Level[] = [];
  /** The key of the row or subtree that was added last. */
  #lastKey: Uint8Array | undefined;

  constructor(codec: Codec, limits: BlockLimits, store: StoreBlock) {
    this.#codec = codec;
    this.#limits = limits;
    this.#store = store;
  }

  /** Its bytes must not change until the tree is finished. */
  addRow(row: Entry): void {
    this.#advanceTo(row.key);
    const size = row.key.length + row.value.length;
    if (this.#rows.length >= this.#limits.leafRows || this.#rowBytes + size > this.#limits.leafBytes) this.#endLeaf();
    else if (!this.#isIncompressible && endsCompressedLeaf(this.#limits, this.#rowBytes, size))
      this.#endIfCompressible();
    this.#rows.push(row);
    this.#rowBytes += size;
  }

  /**
   * Stores a checked leaf of another database as it is, unless it is too large or small enough to be merged. Its bytes must
   * not change until the tree is finished.
   */
  addLeaf(leaf: Block): void {
    const { leafRows, leafBytes } = this.#limits;
    const size = { entries: leaf.count, rows: leaf.count, bytes: leaf.entryBytes };
    const lastBytes = leaf.size(leaf.count - 1);
    const isTooLarge =
      size.rows > leafRows ||
      (size.rows > 1 && size.bytes > leafBytes) ||
      (leaf.isCompressed && endsCompressedLeaf(this.#limits, size.bytes - lastBytes, lastBytes));
    if (isTooLarge || this.isSmall(size, 1, leaf) || this.canAbsorb(size, 1, leaf)) {
      const decoded = leaf.isPlain ? leaf : leaf.decodeInto(new Uint8Array(leaf.decodedSize), this.#codec);
      for (let position = 0; position < leaf.count; position++) this.addRow(decoded.entry(position));
      return;
    }
    this.#advanceTo(leaf.key(0));
    this.#lastKey = leaf.key(leaf.count - 1);
    this.#endLeaf();
    this.#storeLeaf(leaf);
  }

  addSubtree(subtree: Subtree, height: number): void {
    this.addChildren(childOf(subtree), height);
  }

  /** Adds subtrees of that height as they are. The branch's bytes must not change until the tree is finished. */
  addChildren(children: Children, height: number): void {
    const { branch, start, end } = children;
    this.#advanceTo(branch.key(start));
    if (end - start > 1) this.#advanceTo(branch.key(end - 1));
    this.#endLeaf();
    for (let below = 1; below < height; below++) this.#endBranch(below);
    this.#push(children, height);
  }

  /** Whether the unfinished block of that height is less than half full and has room for the entries of `next`. */
  canAbsorb(next: BlockSize, height: number, kind: LeafKind): boolean {
    const { leafRows, branchEntries } = this.#limits;
    const leafBytes = this.#roomOf(kind);
    if (height > 1) {
      // One more for the blocks that are unfinished below.
      const { count } = this.#level(height - 1);
      return count > 0 && count * 2 < branchEntries && count + 1 + next.entries <= branchEntries;
    }
    const count = this.#rows.length;
    if (count === 0 || count * 2 >= leafRows || this.#rowBytes * 2 >= leafBytes) return false;
    return count + next.rows <= leafRows && this.#rowBytes + next.bytes <= leafBytes;
  }

  /** Whether a block of that height fills a quarter of its room at most. */
  isSmall({ entries, rows, bytes }: BlockSize, height: number, kind: LeafKind): boolean {
    const { leafRows, branchEntries } = this.#limits;
    return height > 1 ? entries * 4 <= branchEntries : rows * 4 <= leafRows && bytes * 4 <= this.#roomOf(kind);
  }

  /** Undefined when the table is empty. */
  finish(): Tree | undefined {
    this.#endLeaf();
    for (let height = 1; height < this.#levels.length; height++) {
      const { parts, count } = this.#level(height);
      const isHighest = this.#levels.slice(height + 1).every((level) => level.count === 0);
      if (isHighest && count <= 1) return parts[0] && { height, top: parts[0].branch.reference(parts[0].start) };
      this.#endBranch(height);
    }
    return undefined;
  }

  #advanceTo(key: Uint8Array): void {
    assert(this.#lastKey === undefined || compareBytes(this.#lastKey, key) < 0, "the keys of a tree ascend");
    this.#lastKey = key;
  }

  #roomOf({ isPlain }: LeafKind): number {
    return isPlain ? this.#limits.leafBytes / 2 : this.#limits.compressedLeafBytes;
  }

  #endIfCompressible(): void {
    const leaf = encodeBlock(blockKind.leaf, this.#rows, allocate).compress(this.#codec);
    if (leaf === undefined || exceedsItsRows(leaf)) this.#isIncompressible = true;
    else {
      this.#clearRows();
      this.#storeLeaf(leaf);
    }
  }

  #clearRows(): void {
    this.#rows = [];
    this.#rowBytes = 0;
    this.#isIncompressible = false;
  }

  #endLeaf(): void {
    const rows = this.#rows;
    const bytes = this.#rowBytes;
    if (rows.length === 0) return;
    const mayCompress = !this.#isIncompressible && bytes >= this.#limits.compressedBytesMin;
    this.#clearRows();
    if (mayCompress || rows.length === 1) {
      const plain = encodeBlock(blockKind.leaf, rows, allocate);
      const compressed = mayCompress ? plain.compress(this.#codec) : undefined;
      if (compressed !== undefined || rows.length === 1) return this.#storeLeaf(compressed ?? plain);
    }
    if (rows.every(fillsOwnPages)) {
      // Deleting one of them then rewrites no other, and frees pages that the next of its size can take.
      for (const row of rows) this.#storeLeaf(encodeBlock(blockKind.leaf, [row], allocate));
      return;
    }
    if (bytes * 2 <= this.#limits.leafBytes) return this.#storeLeaf(encodeBlock(blockKind.leaf, rows, allocate));
    // Without compression a large block gains nothing, and a point read copies all of it.
    const middle = Math.ceil(rows.length / 2);
    for (const half of [rows.slice(0, middle), rows.slice(middle)]) {
      this.#storeLeaf(encodeBlock(blockKind.leaf, half, allocate));
    }
  }

  #storeLeaf(leaf: Block): void {
    const digest = new TableDigest();
    for (let position = 0; position < leaf.count; position++) {
      digest.add(leaf.keyChecksum(position, this.#codec), leaf.checksum(position));
    }
    this.#push(this.#stored(leaf, digest, leaf.entryBytes), 1);
  }

  /** Makes a branch of the subtrees of that height. */
  #endBranch(height: number): void {
    const level = this.#level(height);
    if (level.count === 0) return;
    const branch = Block.join(level.parts.splice(0), allocate);
    level.count = 0;
    const digest = new TableDigest();
    let bytes = 0;
    for (let position = 0; position < branch.count; position++) {
      const reference = branch.reference(position);
      digest.addAll(reference);
      bytes += reference.bytes;
    }
    this.#push(this.#stored(branch, digest, bytes), height + 1);
  }

  #stored(block: Block, { rows, sum, weighted }: TableDigest, bytes: number): Children {
    assert(block.isWellFormed(), "a new block has ascending keys and the size that its header gives");
    const id = this.#store(block.bytes);
    const checksum = block.checksumAs(id, this.#codec) as number;
    const reference = { id, checksum, entries: block.count, rows, bytes, sum, weighted, deleted: [] };
    assertDescribes(reference, block);
    return childOf({ key: block.key(0), reference });
  }

  #push({ branch, start, end }: Children, height: number): void {
    const { branchEntries } = this.#limits;
    const level = this.#level(height);
    for (let from = start; from < end;) {
      if (level.count >= branchEntries) this.#endBranch(height);
      const to = Math.min(end, from + branchEntries - level.count);
      level.parts.push({ branch, start: from, end: to });
      level.count += to - from;
      from = to;
    }
  }

  #level(height: number): Level {
    while (this.#levels.length <= height) this.#levels.push({ parts: [], count: 0 });
    return this.#levels[height] as Level;
  }
}

/** A copy of the subtree's key and reference, as the only entry of a branch. */
function childOf({ key, reference }: Subtree): Children {
  const entry = { key, value: encodeReference(reference), checksum: 0 };
  return { branch: encodeBlock(blockKind.branch, [entry], (size) => new Uint8Array(size)), start: 0, end: 1 };
}

/** Whether the whole pages of a compressed leaf take more than its rows. A larger, uncompressed leaf then wastes less. */
function exceedsItsRows({ bytes, decodedSize }: Block): boolean {
  const pages = Math.ceil((leafOverheadBytes + bytes.length) / pageBytes);
  return pages > 1 && pages * pageBytes > decodedSize;
}

/** Whether a leaf of only this row would take several pages, and leave no more than an eighth of them unused. */
function fillsOwnPages({ key, value }: Entry): boolean {
  const bytes = leafOverheadBytes + key.length + value.length;
  const pages = Math.ceil(bytes / pageBytes);
  return pages > 2 && bytes * 8 >= pages * pageBytes * 7;
}
