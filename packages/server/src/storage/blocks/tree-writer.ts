/**
 * Turns a batch of operations on rows into one on blocks. Only the blocks on the paths to the changed rows are read and
 * replaced, so the cost follows the batch and not the table. It keeps no state between batches and runs on any thread.
 */

import { assert, emptyBytes } from "@etcd-ts/api";
import type { Batch } from "../../database.js";
import { BatchWriter, batchSize } from "../backend/batch.js";
import { roomForDeletions } from "../backend/commit-room.js";
import { TableDigest } from "../checksums/table-digest.js";
import { Block, newRow } from "./block.js";
import { type BlockSource, readBlock } from "./block-source.js";
import { Changes } from "./changes.js";
import { isDeleted, type Reference } from "./reference.js";
import { type Removal, writeRemoval } from "./retired-blocks.js";
import { blockKey, blocksTable, dataBytes, encodeRoot, type Root, rootKey, rootTable, type Tree } from "./root.js";
import { type BlockLimits, blockLimits, endsCompressedLeaf, type Subtree, TreeBuilder } from "./tree-builder.js";

export interface WrittenBlocks {
  /** For one transaction of the raw database; it includes the new root, unless that is staged. */
  readonly batch: Batch;
  readonly root: Root;
}

export interface WriteOptions {
  readonly output?: BatchWriter;
  readonly limits?: BlockLimits | undefined;
  /** Only add blocks, so that the stored root stays valid. */
  readonly isStaged?: boolean;
  /** By default every replaced block is removed at once. */
  readonly removal?: Removal | undefined;
  /** Of the disk. When they run short, sparse leaves are not rewritten, and small ones are not merged. */
  readonly freeBytes?: number | undefined;
}

/** What the check before a commit counts for a block besides its bytes, with the removal of the one that it replaces. */
const blockOverheadBytes = 16 << 10;

/** `source` must read the state that `root` names. Throws `BlockDamage` when a block that is needed is damaged. */
export function writeBlocks(
  source: BlockSource,
  before: Root,
  batch: Batch,
  {
    output = new BatchWriter(),
    limits = blockLimits,
    isStaged = false,
    removal = { keptBelowId: 0, expired: [] },
    freeBytes,
  }: WriteOptions = {},
): WrittenBlocks {
  let { nextId } = before;
  const store = (bytes: Uint8Array): number => {
    output.add(blocksTable, blockKey(nextId), bytes);
    return nextId++;
  };
  const replaced = [...(before.replaced ?? [])];
  const remove = ({ id }: Reference, { bytes }: Block): void => void replaced.push({ id, bytes: bytes.length });
  const roomBytes = roomForDeletions(freeBytes, batchSize(batch));
  const hasRoom = (): boolean => output.size + output.operations * blockOverheadBytes < roomBytes;
  const trees = [...before.trees];
  for (const [table, changes] of Changes.of(batch)) {
    while (trees.length <= table) trees.push(undefined);
    const builder = new TreeBuilder(source.codec, limits, store);
    trees[table] = new TreeUpdate({ source, table, changes, builder, limits, remove, hasRoom }).run(trees[table]);
  }
  assertUnnamed(trees, [...replaced.map(({ id }) => id), ...removal.expired.flatMap(({ blockIds }) => blockIds)]);
  const peakBytes = Math.max(before.peakBytes, dataBytes(trees));
  if (isStaged) return { batch: output.upTo(output.place), root: { nextId, peakBytes, trees, replaced } };
  writeRemoval(output, replaced, removal, () => nextId++);
  const root = { nextId, peakBytes, trees };
  output.add(rootTable, rootKey, encodeRoot(root));
  return { batch: output.upTo(output.place), root };
}

function assertUnnamed(trees: Root["trees"], replacedIds: readonly number[]): void {
  const replaced = new Set(replacedIds);
  assert(replaced.size === replacedIds.length, "a block is replaced once");
  assert(!trees.some((tree) => tree !== undefined && replaced.has(tree.top.id)), "a root names no replaced block");
}

interface UpdateParts {
  readonly source: BlockSource;
  readonly table: number;
  readonly changes: Changes;
  readonly builder: TreeBuilder;
  readonly limits: BlockLimits;
  remove(reference: Reference, stored: Block): void;
  /** Whether the commit may still write blocks that only save space. */
  hasRoom(): boolean;
}

/** A leaf is rewritten when this part of its rows or bytes is deleted. Until then its reference lists the rows. */
const deletedShareMax = 1 / 3;

/** Walks the old tree and the changes together, and feeds the builder. `lo` and `hi` are positions in the changes. */
class TreeUpdate {
  readonly #parts: UpdateParts;
  /** How the leaf that was read last is stored. Its neighbors are taken to be stored likewise. */
  readonly #lastLeaf = { isPlain: true };
  /** What the new tree must hold. It is worked out from the changes, apart from what the builder is given. */
  readonly #expected = { rows: 0, bytes: 0 };

  constructor(parts: UpdateParts) {
    this.#parts = parts;
  }

  run(tree: Tree | undefined): Tree | undefined {
    const { changes, builder } = this.#parts;
    this.#expectAdded(tree);
    if (tree === undefined) this.#addChanges(0, changes.count);
    else this.#update({ key: emptyBytes, reference: tree.top }, tree.height, 0, changes.count);
    const updated = builder.finish();
    assert((updated?.top.rows ?? 0) === this.#expected.rows, "a tree gains and loses only the rows of the batch");
    assert((updated?.top.bytes ?? 0) === this.#expected.bytes, "a tree gains and loses only the bytes of the batch");
    return updated;
  }

  #expectAdded(tree: Tree | undefined): void {
    const { changes } = this.#parts;
    this.#expect(tree?.top.rows ?? 0, tree?.top.bytes ?? 0);
    for (let change = 0; change < changes.count; change++) {
      const size = changes.putSize(change);
      const leaf = changes.isLeaf(change) ? new Block(changes.value(change) as Uint8Array) : undefined;
      if (leaf !== undefined) this.#expect(leaf.count, leaf.entryBytes);
      else if (size !== undefined) this.#expect(1, size);
    }
  }

  /** Subtracts the rows of the leaf that the changes delete or overwrite. */
  #expectRemoved(leaf: Block, reference: Reference, lo: number, hi: number): void {
    for (let change = lo; change < hi; change++) {
      const key = this.#parts.changes.key(change);
      const position = leaf.lowerBound(key);
      if (position === leaf.count) return;
      if (leaf.compare(position, key) === 0 && !isDeleted(reference, position)) this.#expect(-1, -leaf.size(position));
    }
  }

  #expect(rows: number, bytes: number): void {
    this.#expected.rows += rows;
    this.#expected.bytes += bytes;
  }

  #update(subtree: Subtree, height: number, lo: number, hi: number): void {
    if (height === 1) this.#updateLeaf(subtree, lo, hi);
    else this.#updateBranch(subtree.reference, height, lo, hi);
  }

  #updateBranch(reference: Reference, height: number, lo: number, hi: number): void {
    const { source, table, changes, builder, remove, hasRoom } = this.#parts;
    const branch = this.#decode(readBlock(source, table, reference));
    assert(branch.isBranch, "all blocks above the leaves are branches");
    remove(reference, branch);
    const endOf = (position: number, from: number): number =>
      position + 1 < branch.count ? changes.lowerBound(branch.key(position + 1), from, hi) : hi;
    for (let position = 0, start = lo; position < branch.count;) {
      const child = branch.reference(position);
      const end = endOf(position, start);
      // A small block is merged with a neighbor that is rewritten anyway.
      const isMerged =
        builder.canAbsorb(child, height - 1, this.#lastLeaf) ||
        (builder.isSmall(child, height - 1, this.#lastLeaf) && endOf(position + 1, end) > end);
      if (end > start || (isMerged && hasRoom())) {
        this.#update({ key: branch.key(position++), reference: child }, height - 1, start, end);
        start = end;
      } else {
        // No other child is merged before the neighbor of the next one that changes.
        const next = start < hi ? Math.max(position + 1, branch.childFor(changes.key(start)) - 1) : branch.count;
        builder.addChildren({ branch, start: position, end: next }, height - 1);
        position = next;
      }
    }
  }

  #updateLeaf({ key, reference }: Subtree, lo: number, hi: number): void {
    const { source, table, builder, remove, hasRoom } = this.#parts;
    const stored = readBlock(source, table, reference);
    assert(!stored.isBranch, "all leaves are at the same depth");
    this.#expectRemoved(stored, reference, lo, hi);
    this.#lastLeaf.isPlain = stored.isPlain;
    if (hi > lo && this.#isAppendToFull(stored, lo)) {
      builder.addSubtree({ key, reference }, 1);
      return this.#addChanges(lo, hi);
    }
    const marked = hi > lo ? this.#markDeleted(stored, reference, lo, hi) : undefined;
    const isKept = marked !== undefined && (!isSparse(stored, marked) || (marked.rows > 0 && !hasRoom()));
    if (isKept) return builder.addSubtree({ key, reference: marked }, 1);
    remove(reference, stored);
    if (marked?.rows !== 0) this.#mergeLeaf(this.#decode(stored), reference, lo, hi);
  }

  /** Whether the change at `lo` follows all rows of the leaf, and would not fit into it. */
  #isAppendToFull(leaf: Block, lo: number): boolean {
    const { changes, limits } = this.#parts;
    const value = changes.value(lo);
    if (value === undefined || leaf.compare(leaf.count - 1, changes.key(lo)) >= 0) return false;
    if (leaf.isCompressed && endsCompressedLeaf(limits, leaf.entryBytes, value.length)) return true;
    return leaf.count >= limits.leafRows || leaf.decodedSize + value.length > limits.leafBytes;
  }

  /** The leaf's reference after the changes; undefined unless all of them are deletions. */
  #markDeleted(leaf: Block, reference: Reference, lo: number, hi: number): Reference | undefined {
    const { changes, source } = this.#parts;
    const deleted = [...reference.deleted];
    const digest = new TableDigest();
    digest.addAll(reference);
    let { bytes } = reference;
    for (let change = lo; change < hi; change++) {
      if (changes.value(change) !== undefined) return undefined;
      const position = leaf.find(changes.key(change));
      if (position < 0 || isDeleted(reference, position)) continue;
      deleted.push(position);
      digest.remove(leaf.keyChecksum(position, source.codec), leaf.checksum(position));
      bytes -= leaf.size(position);
    }
    const { rows, sum, weighted } = digest;
    return { ...reference, rows, bytes, sum, weighted, deleted };
  }

  /** A row that stays keeps its stored checksum, whatever its value is by now. */
  #mergeLeaf(leaf: Block, reference: Reference, lo: number, hi: number): void {
    const { changes, builder } = this.#parts;
    let next = lo;
    for (let position = 0; position < leaf.count; position++) {
      if (isDeleted(reference, position)) continue;
      const key = leaf.key(position);
      const end = changes.lowerBound(key, next, hi);
      this.#addChanges(next, end);
      next = end;
      if (next < hi && leaf.compare(position, changes.key(next)) === 0) continue;
      builder.addRow({ key, value: leaf.value(position), checksum: leaf.checksum(position) });
    }
    this.#addChanges(next, hi);
  }

  #addChanges(lo: number, hi: number): void {
    const { changes, builder, source } = this.#parts;
    for (let change = lo; change < hi; change++) {
      const value = changes.value(change);
      if (value === undefined) continue;
      const key = changes.key(change);
      if (changes.isLeaf(change)) builder.addLeaf(new Block(value));
      else builder.addRow(newRow(key, value, source.codec));
    }
  }

  /** The builder keeps views of it. */
  #decode(stored: Block): Block {
    return stored.decodeInto(new Uint8Array(stored.decodedSize), this.#parts.source.codec);
  }
}

function isSparse(leaf: Block, { deleted, bytes }: Reference): boolean {
  const deletedBytes = deleted.reduce((sum, position) => sum + leaf.size(position), 0);
  return deleted.length >= leaf.count * deletedShareMax || deletedBytes >= (bytes + deletedBytes) * deletedShareMax;
}
