/**
 * Where records are written and found again: encoded once, into the ring of recent records, copied from there to the
 * backend; read from the ring while it still holds them, from the backend after that.
 */

import { assert, emptyBytes, sizeNumber, writeNumber } from "@etcd-ts/api";
import type { Backend } from "../backend.js";
import type { Budget } from "../budget.js";
import type { Fetches } from "../fetches.js";
import { copyBytes } from "../records/copy-bytes.js";
import {
  encodeChunk,
  type RecordMeta,
  recordChunkTag,
  recordOfChunk,
  sizeChunk,
  sizeRecord,
  writeRecord,
} from "../records/record.js";
import type { ByteArena } from "./byte-arena.js";
import type { KeyIndex, Located } from "./key-index.js";
import type { PiecePool } from "./piece-pool.js";
import { notInRing, type RecordRing } from "./record-ring.js";
import { checkRecord } from "./row-check.js";

/** A tombstone holds its key only. */
const noMeta: RecordMeta = { createRevision: 0, modRevision: 0, version: 0, lease: 0n };

/** What reading and decoding a block costs, in units of a budget. */
const blockReadUnits = 64;

export class RecordStore {
  readonly backend: Backend;
  /** The buffers for large copies of records. */
  readonly pieces: PiecePool;
  readonly #ring: RecordRing;
  readonly #index: KeyIndex;
  #tombstone: Uint8Array = new Uint8Array(256);

  constructor(backend: Backend, ring: RecordRing, index: KeyIndex, pieces: PiecePool) {
    this.backend = backend;
    this.pieces = pieces;
    this.#ring = ring;
    this.#index = index;
  }

  /** Writes the row (main, sub) of a put; returns its position in the ring. `value` is copied. */
  put(main: number, sub: number, key: string, value: Uint8Array, meta: RecordMeta): number {
    const length = sizeRecord(key, value.length, meta);
    const size = sizeChunk(length);
    const position = this.#ring.reserve(size);
    if (position === notInRing) {
      this.backend.putRecord(main, sub, false, recordOfChunk(encodeChunk(key, value, meta)));
      return notInRing;
    }
    const buffer = this.#ring.bufferAt(position);
    const start = this.#ring.offsetAt(position);
    buffer[start] = recordChunkTag;
    const recordStart = writeNumber(buffer, start + 1, length);
    const end = writeRecord(key, value, meta, buffer, recordStart);
    assert(end === start + size, "a record has the size it was given");
    this.backend.putRecord(main, sub, false, buffer.subarray(recordStart, end));
    return position;
  }

  /** Writes the row of a deletion, from a buffer that is used again: a range delete writes a million of them. */
  putTombstone(main: number, sub: number, key: string): void {
    const size = sizeRecord(key, 0, noMeta);
    if (size > this.#tombstone.length) this.#tombstone = new Uint8Array(size * 2);
    writeRecord(key, emptyBytes, noMeta, this.#tombstone, 0);
    this.backend.putRecord(main, sub, true, this.#tombstone.subarray(0, size));
  }

  /** The fetches of a task's budget, while there may be something to fetch. */
  fetchesOf(budget: Budget): Fetches | undefined {
    return budget.fetches !== undefined && this.backend.isCold?.() === true ? budget.fetches : undefined;
  }

  fetch(at: Located, fetches: Fetches): void {
    if (!this.#ring.holds(at.position)) this.backend.fetchRecords?.(at.main, at.sub, 1, fetches);
  }

  /**
   * Appends the record chunk to `arena` under `tag` (a length-delimited field number below 16); returns its bytes.
   * `budget` pays for the blocks that have to be read.
   */
  append(at: Located, arena: ByteArena, tag: number, budget?: Budget): number {
    if (this.#ring.holds(at.position)) {
      const buffer = this.#ring.bufferAt(at.position);
      const start = this.#ring.offsetAt(at.position);
      const size = chunkEnd(buffer, start) - start;
      const offset = arena.reserve(size);
      copyBytes(buffer, start, start + size, arena.target, offset);
      arena.target[offset] = tag;
      return size;
    }
    return appendChunk(this.#backendRecord(at.slot, at.main, at.sub, budget), arena, tag);
  }

  /** The record chunk; a view that is valid until the next write, or a fresh copy. `slot`: the key's, if it is known. */
  chunk(main: number, sub: number, position: number, slot?: number): Uint8Array {
    if (this.#ring.holds(position)) {
      const buffer = this.#ring.bufferAt(position);
      const start = this.#ring.offsetAt(position);
      return buffer.subarray(start, chunkEnd(buffer, start));
    }
    const record = this.#backendRecord(slot, main, sub);
    const chunk = new Uint8Array(sizeChunk(record.length));
    chunk[0] = recordChunkTag;
    chunk.set(record, 1 + sizeNumber(record.length));
    writeNumber(chunk, 1, record.length);
    return chunk;
  }

  /** The KeyValue bytes; a view that is valid until the next call on the backend or the next write. */
  record(at: Located, budget?: Budget): Uint8Array {
    if (!this.#ring.holds(at.position)) return this.#backendRecord(at.slot, at.main, at.sub, budget);
    const buffer = this.#ring.bufferAt(at.position);
    const start = this.#ring.offsetAt(at.position);
    const end = chunkEnd(buffer, start);
    let recordStart = start + 1;
    while ((buffer[recordStart] as number) >= 0x80) recordStart++;
    return buffer.subarray(recordStart + 1, end);
  }

  #backendRecord(slot: number | undefined, main: number, sub: number, budget?: Budget): Uint8Array {
    const { backend } = this;
    const readsBefore = backend.blockReads?.() ?? 0;
    const record = backend.getRecord(main, sub);
    if (budget !== undefined) budget.left -= ((backend.blockReads?.() ?? 0) - readsBefore) * blockReadUnits;
    checkRecord(backend, this.#index, { slot, main, sub }, record);
    return record;
  }
}

/** Appends a KeyValue to `arena` as a chunk under `tag`; returns the chunk's bytes. */
export function appendChunk(record: Uint8Array, arena: ByteArena, tag: number): number {
  const size = sizeChunk(record.length);
  const offset = arena.reserve(size);
  const target = arena.target;
  target[offset] = tag;
  copyBytes(record, 0, record.length, target, writeNumber(target, offset + 1, record.length));
  return size;
}

/** Offset after the chunk that begins at `start`. */
function chunkEnd(buffer: Uint8Array, start: number): number {
  let length = 0;
  let factor = 1;
  let at = start + 1;
  let byte: number;
  do {
    byte = buffer[at++] as number;
    length += (byte & 0x7f) * factor;
    factor *= 0x80;
  } while (byte >= 0x80);
  return at + length;
}
