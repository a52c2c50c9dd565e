/**
 * Reads the rows that one root names. Every block is checked against the reference that led to it and every row against
 * its checksum, so a row is either returned as it was written, or known not to exist, or `BlockDamage` is thrown.
 */

import { assert, compareBytes, emptyBytes } from "@etcd-ts/api";
import type { DatabaseRowVisitor, LeafVisitor, RowDigest, SizeVisitor, WantedRows } from "../../database.js";
import { BufferPool } from "../backend/buffer-pool.js";
import { describeRow } from "../checksums/damage.js";
import { TableDigest } from "../checksums/table-digest.js";
import { type Block, BlockDamage, type Entry } from "./block.js";
import { BlockBuffer } from "./block-buffer.js";
import type { TreeCache } from "./block-cache.js";
import { type BlockSource, readBlock } from "./block-source.js";
import { leafToCopy } from "./copied-leaves.js";
import { isDeleted, type Reference } from "./reference.js";
import type { Root, Tree } from "./root.js";

/** Where a walk through a table continues. */
export interface Cursor {
  /** Undefined at the end of the table. */
  next: Uint8Array | undefined;
}

interface SizeScan {
  readonly table: number;
  readonly lo: Uint8Array;
  readonly visit: SizeVisitor;
}

/** A visitor may read, too, so each scan that is under way has a buffer of its own. */
const scanBuffers = new BufferPool<BlockBuffer>(2);
const leafBuffer = new BlockBuffer();

export class TreeReader {
  readonly #source: BlockSource;
  readonly #root: Root;
  readonly #cache: TreeCache;

  constructor(source: BlockSource, root: Root, cache: TreeCache) {
    this.#source = source;
    this.#root = root;
    this.#cache = cache;
  }

  /** A view that is valid until the next read of any database. */
  get(table: number, key: Uint8Array): Uint8Array | undefined {
    const tree = this.#root.trees[table];
    if (tree === undefined) return undefined;
    const reference = this.findLeaf(table, tree, key);
    const leaf =
      this.#cache.leaf(reference.id) ??
      this.#cache.takeLeaf(reference.id, readBlock(this.#source, table, reference), this.#source.codec);
    assert(!leaf.isBranch, "all leaves are at the same depth");
    const position = leaf.find(key);
    return position < 0 || isDeleted(reference, position) ? undefined : this.#checkedValue(table, leaf, position);
  }

  /** Leaves are decoded once each and not cached, so that a long scan does not displace what point reads need. */
  scan(table: number, lo: Uint8Array, hi: Uint8Array | undefined, visit: DatabaseRowVisitor): void {
    const tree = this.#root.trees[table];
    if (tree === undefined) return;
    const buffer = scanBuffers.take() ?? new BlockBuffer();
    try {
      const cursor: Cursor = { next: lo };
      while (cursor.next !== undefined && (hi === undefined || compareBytes(cursor.next, hi) < 0)) {
        const reference = this.findLeaf(table, tree, cursor.next, cursor);
        const stored = readBlock(this.#source, table, reference);
        assertLeafBefore(stored, cursor);
        const start = stored.lowerBound(lo);
        const end = hi === undefined ? stored.count : stored.lowerBound(hi);
        if (start >= end) continue;
        const leaf = stored.decodeInto(buffer.take(stored.decodedSize), this.#source.codec);
        const areIntact = leaf.areIntact(start, end, this.#source.codec);
        for (let position = start; position < end; position++) {
          if (isDeleted(reference, position)) continue;
          const value = areIntact ? leaf.value(position) : this.#checkedValue(table, leaf, position);
          if (!visit(leaf.key(position), value, leaf.checksum(position))) return;
        }
      }
    } finally {
      scanBuffers.give(buffer);
    }
  }

  /** See `Leaves.scan`. */
  scanLeaves(table: number, lo: Uint8Array, visit: LeafVisitor): void {
    const { codec } = this.#source;
    const tree = this.#root.trees[table];
    const cursor: Cursor = { next: lo };
    while (tree !== undefined && cursor.next !== undefined) {
      const reference = this.findLeaf(table, tree, cursor.next, cursor);
      const stored = readBlock(this.#source, table, reference);
      assertLeafBefore(stored, cursor);
      const start = stored.lowerBound(lo);
      if (start === stored.count) continue;
      const leaf = stored.isPlain ? stored : stored.decodeInto(leafBuffer.take(stored.decodedSize), codec);
      const areIntact = leaf.areIntact(start, leaf.count, codec);
      const rows: Entry[] = [];
      for (let position = start; position < leaf.count; position++) {
        if (isDeleted(reference, position)) continue;
        if (!areIntact) this.#checkedValue(table, leaf, position);
        rows.push(leaf.entry(position));
      }
      if (rows.length > 0 && !visit(leafToCopy(stored, rows, codec))) return;
    }
  }

  /** See `PinnedDatabase.scanSizes`. A leaf of one row is not read, because its branch has its key and its size. */
  scanSizes(table: number, lo: Uint8Array, visit: SizeVisitor): void {
    const tree = this.#root.trees[table];
    if (tree !== undefined) this.#sizesBelow({ table, lo, visit }, emptyBytes, tree.top, tree.height);
  }

  /** `firstKey` is empty for a block that is or was the top of its tree. Returns false when the visitor has ended the scan. */
  #sizesBelow(scan: SizeScan, firstKey: Uint8Array, reference: Reference, height: number): boolean {
    const { table, lo, visit } = scan;
    if (height > 1) {
      for (let position = this.#branch(table, reference).childFor(lo); position < reference.entries; position++) {
        // The branches below may have displaced this one from the cache.
        const branch = this.#branch(table, reference);
        if (!this.#sizesBelow(scan, branch.key(position), branch.reference(position), height - 1)) return false;
      }
      return true;
    }
    if (reference.entries === 1 && firstKey.length > 0) {
      return compareBytes(firstKey, lo) < 0 || visit(firstKey, reference.bytes - firstKey.length);
    }
    const leaf = readBlock(this.#source, table, reference);
    assert(!leaf.isBranch, "all leaves are at the same depth");
    for (let position = leaf.lowerBound(lo); position < leaf.count; position++) {
      const key = leaf.key(position);
      if (!isDeleted(reference, position) && !visit(key, leaf.size(position) - key.length)) return false;
    }
    return true;
  }

  /** The digest of the rows with lo ≤ key < hi, from the references on two paths through the tree. No value is read. */
  digest(table: number, lo: Uint8Array, hi: Uint8Array | undefined): RowDigest {
    const digest = new TableDigest();
    const tree = this.#root.trees[table];
    if (tree === undefined || (hi !== undefined && compareBytes(lo, hi) >= 0)) return digest;
    digest.addAll(hi === undefined ? tree.top : this.#digestBelow(table, tree, hi));
    digest.removeAll(this.#digestBelow(table, tree, lo));
    return digest;
  }

  /**
   * The leaf in which `key` belongs. Sets `cursor` to the first key after that leaf; when it throws, to the first key
   * after the damaged branch.
   */
  findLeaf(table: number, tree: Tree, key: Uint8Array, cursor?: Cursor): Reference {
    if (cursor !== undefined) cursor.next = undefined;
    let reference = tree.top;
    for (let height = tree.height; height > 1; height--) {
      const branch = this.#branch(table, reference);
      const position = branch.childFor(key);
      if (cursor !== undefined && position + 1 < branch.count) cursor.next = branch.key(position + 1).slice();
      reference = branch.reference(position);
    }
    return reference;
  }

  /**
   * The blocks that reading the wanted rows from `key` on needs first, and that are neither cached nor `isInMemory`. The
   * search ends at such a branch, so `isComplete` says whether there are no others.
   */
  missingBlocks(
    table: number,
    key: Uint8Array,
    { rows, bytes = Number.POSITIVE_INFINITY, isForSizes = false }: WantedRows,
    isInMemory: (id: number) => boolean,
  ): { readonly ids: number[]; readonly isComplete: boolean } {
    const tree = this.#root.trees[table];
    const ids: number[] = [];
    let from: Uint8Array | undefined = key;
    let leftBytes = bytes;
    for (let left = rows; tree !== undefined && from !== undefined && left > 0 && leftBytes > 0;) {
      let reference = tree.top;
      let next: Uint8Array | undefined;
      for (let height = tree.height; height > 1; height--) {
        const isMissing = this.#cache.branches.get(reference.id) === undefined && !isInMemory(reference.id);
        if (isMissing) return { ids: [...ids, reference.id], isComplete: false };
        const branch = this.#branch(table, reference);
        const position = branch.childFor(from);
        if (rows > 1 && position + 1 < branch.count) next = branch.key(position + 1).slice();
        reference = branch.reference(position);
      }
      // Scans do not use the cache.
      const isCached = rows === 1 && this.#cache.leaf(reference.id) !== undefined;
      const isRead = !isForSizes || reference.entries > 1;
      if (isRead && !isCached && !isInMemory(reference.id)) ids.push(reference.id);
      // The first row may be the last of its leaf.
      left -= from === key ? 1 : Math.max(1, reference.rows);
      if (from !== key) leftBytes -= reference.bytes;
      from = next;
    }
    return { ids, isComplete: true };
  }

  #digestBelow(table: number, tree: Tree, key: Uint8Array): RowDigest {
    const digest = new TableDigest();
    let reference = tree.top;
    for (let height = tree.height; height > 1; height--) {
      const branch = this.#branch(table, reference);
      const child = branch.childFor(key);
      for (let position = 0; position < child; position++) digest.addAll(branch.reference(position));
      reference = branch.reference(child);
    }
    const leaf = readBlock(this.#source, table, reference);
    for (let position = leaf.lowerBound(key) - 1; position >= 0; position--) {
      if (isDeleted(reference, position)) continue;
      digest.add(leaf.keyChecksum(position, this.#source.codec), leaf.checksum(position));
    }
    return digest;
  }

  #branch(table: number, reference: Reference): Block {
    const cache = this.#cache.branches;
    const { id } = reference;
    const branch = cache.get(id) ?? cache.add(id, readBlock(this.#source, table, reference), this.#source.codec);
    assert(branch.isBranch, "all blocks above the leaves are branches");
    return branch;
  }

  #checkedValue(table: number, leaf: Block, position: number): Uint8Array {
    const value = leaf.checkedValue(position, this.#source.codec);
    if (value !== undefined) return value;
    throw new BlockDamage(`${describeRow(table, leaf.key(position))} does not match its checksum`);
  }
}

function assertLeafBefore(leaf: Block, { next }: Cursor): void {
  assert(!leaf.isBranch, "all leaves are at the same depth");
  assert(next === undefined || leaf.compare(leaf.count - 1, next) < 0, "a leaf ends before the next one begins");
}
