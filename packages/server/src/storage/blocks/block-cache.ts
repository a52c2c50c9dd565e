/**
 * Decoded blocks by id. A block never changes, so nothing is invalidated. The blocks lie in segments that are allocated
 * as they are needed and then reused oldest first, because a buffer for each block would keep the collector busy.
 */

import type { Block, Codec } from "./block.js";

const segmentBytes = 512 << 10;
/** What a block is charged at least, which limits the number of objects. */
const blockBytesMin = 1024;
/** For the smallest rows. With values of some kilobytes it is 250 to 500. */
const dataBytesPerBranchByte = 128;

/** Enough for some hundred hot keys. Any other row costs a few microseconds more, whatever the size of the database. */
const leavesBytesMax = 4 << 20;
/** How many leaves that were read in place are remembered. */
const recentLeaves = 64;
/** What reading a row in place costs, as a part of adding its leaf to the cache. */
const inPlaceCost = { plain: 0.25, compressed: 0.5 };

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
  readonly #recentIds = new Float64Array(recentLeaves);
  #inPlaceCost = 0;

  /** See `Backend.blockReads`. */
  get misses(): number {
    return this.branches.misses + this.#leaves.misses + this.#inPlaceCost;
  }

  /** The result is valid until the next `takeLeaf`. */
  leaf(id: number): Block | undefined {
    return this.#leaves.get(id);
  }

  /**
   * Returns the block from which to read a leaf that is not cached. Rows lie in the order of their revisions, so a list
   * needs one row of most leaves. A leaf is therefore read in place, and cached only when it is soon needed again.
   */
  takeLeaf(id: number, stored: Block, codec: Codec): Block {
    const slot = id % recentLeaves;
    if (this.#recentIds[slot] === id && stored.decodedSize <= segmentBytes) return this.#leaves.add(id, stored, codec);
    this.#recentIds[slot] = id;
    this.#inPlaceCost += stored.isCompressed ? inPlaceCost.compressed : inPlaceCost.plain;
    return stored;
  }

  /** Blocks that were replaced stay until their turn, so a small database would fill a large cache. */
  resize(limitBytes: number, dataBytes: number): void {
    this.#leaves.limitBytes = Math.min(limitBytes / 2, leavesBytesMax, 2 * dataBytes + segmentBytes);
    const restBytes = limitBytes - this.#leaves.limitBytes;
    this.branches.limitBytes = Math.min(restBytes, dataBytes / dataBytesPerBranchByte + segmentBytes);
  }
}
