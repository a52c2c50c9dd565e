/**
 * Decoded blocks by id. A block never changes, so nothing is invalidated. The blocks lie in segments that are allocated
 * as they are needed and then reused oldest first, because a buffer for each block would keep the collector busy.
 */

import type { Block, Codec } from "./block.js";

const segmentBytes = 512 << 10;
/** What a block is charged at least, which limits the number of objects. */
const blockBytesMin = 1024;
/** For the smallest rows. With values of some kilobytes it is a thousand. */
const dataBytesPerBranchByte = 128;

/** A smaller leaf costs little more to keep than to read in place. */
const inPlaceBytesMin = 8 << 10;
/** How many leaves that were read in place are remembered. */
const recentLeaves = 256;
/** What reading a leaf in place costs, as a part of decoding one. */
const inPlaceCost = 0.25;

/** Reading one such row in place costs little more than using it. */
const largeRowBytesMin = 1024;
/** For the hot leaves with large uncompressed rows, and for the leaves that a list is passing through. */
const largeRowsBytesMax = 2 << 20;

interface Segment {
  readonly bytes: Uint8Array;
  readonly ids: number[];
}

export class BlockCache {
  /** May be changed at any time; it takes effect when the next segment is needed. */
  limitBytes: number;
  /** How often `add` was called. */
  misses = 0;
  readonly #blocks = new Map<number, Block>();
  /** Oldest first. */
  readonly #segments: Segment[] = [];
  /** Of the newest segment. */
  #usedBytes = segmentBytes;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  /** The result is valid until the next `add`. */
  get(id: number): Block | undefined {
    return this.#blocks.get(id);
  }

  /** Decodes a stored block. One that is larger than a segment is not kept. */
  add(id: number, stored: Block, codec: Codec): Block {
    this.misses++;
    const size = stored.decodedSize;
    if (size > segmentBytes) return stored.decodeInto(new Uint8Array(size), codec);
    if (this.#usedBytes + size > segmentBytes) this.#nextSegment();
    const segment = this.#segments.at(-1) as Segment;
    const block = stored.decodeInto(segment.bytes.subarray(this.#usedBytes, this.#usedBytes + size), codec);
    this.#usedBytes += Math.max(size, blockBytesMin);
    segment.ids.push(id);
    this.#blocks.set(id, block);
    return block;
  }

  /** Forgets all blocks, and keeps one segment for the next. */
  clear(): void {
    this.#blocks.clear();
    const bytes = this.#segments.splice(0).at(-1)?.bytes;
    if (bytes === undefined) return;
    this.#segments.push({ bytes, ids: [] });
    this.#usedBytes = 0;
  }

  #nextSegment(): void {
    let bytes: Uint8Array | undefined;
    while (this.#segments.length > 0 && (this.#segments.length + 1) * segmentBytes > this.limitBytes) {
      const oldest = this.#segments.shift() as Segment;
      for (const id of oldest.ids) this.#blocks.delete(id);
      bytes = oldest.bytes;
    }
    this.#segments.push({ bytes: bytes ?? new Uint8Array(segmentBytes), ids: [] });
    this.#usedBytes = 0;
  }
}

/** Branches are kept apart: random reads replace the leaves within a second, and each would read its branch again. */
export class TreeCache {
  readonly branches: BlockCache = new BlockCache(0);
  readonly #leaves = new BlockCache(0);
  /** The page cache has the same bytes, so a copy of all of them would gain little. */
  readonly #largeRows = new BlockCache(0);
  readonly #recentIds = new Float64Array(recentLeaves);
  #inPlaceReads = 0;

  /** See `Backend.blockReads`. */
  get misses(): number {
    return this.branches.misses + this.#leaves.misses + this.#largeRows.misses + this.#inPlaceReads * inPlaceCost;
  }

  /** The result is valid until the next `takeLeaf`. */
  leaf(id: number): Block | undefined {
    return this.#leaves.get(id) ?? this.#largeRows.get(id);
  }

  /**
   * A leaf that is not cached, ready for its values to be read. Rows lie in the order of their revisions, so a list needs
   * one row of most leaves. An uncompressed leaf is therefore read in place, and copied only when it is soon needed again.
   */
  takeLeaf(id: number, stored: Block, codec: Codec): Block {
    const slot = id % recentLeaves;
    if (!stored.isPlain || stored.bytes.length < inPlaceBytesMin || this.#recentIds[slot] === id) {
      // A leaf that is evicted has to be needed twice again before it is copied.
      if (this.#recentIds[slot] === id) this.#recentIds[slot] = 0;
      const hasLargeRows = stored.isPlain && stored.bytes.length >= stored.count * largeRowBytesMin;
      return (hasLargeRows ? this.#largeRows : this.#leaves).add(id, stored, codec);
    }
    this.#recentIds[slot] = id;
    this.#inPlaceReads++;
    return stored;
  }

  /** Blocks that were replaced stay until their turn, so a small database would fill a large cache. */
  resize(limitBytes: number, dataBytes: number): void {
    this.branches.limitBytes = Math.min(limitBytes / 2, dataBytes / dataBytesPerBranchByte + segmentBytes);
    this.#largeRows.limitBytes = Math.min(limitBytes / 4, largeRowsBytesMax);
    const restBytes = limitBytes - this.branches.limitBytes - this.#largeRows.limitBytes;
    this.#leaves.limitBytes = Math.min(restBytes, 2 * dataBytes + segmentBytes);
  }
}
