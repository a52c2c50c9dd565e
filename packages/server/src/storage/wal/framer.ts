/**
 * Frames records and chains their checksums, into large blocks. A record never crosses blocks; the parts of a batch lie
 * one after the other in the segment. The last block is used again once its bytes are written, because fresh memory
 * costs page faults and garbage collections.
 *  Performance: an entry costs one copy and one checksum, both over the same bytes. The checksum's varint precedes the
 *  data that it covers. The data is therefore placed on the assumption that the varint takes five bytes, as 15 of 16
 *  do, and is moved if it takes fewer.
 */

import { assert, sizeVarint32, writeVarint32 } from "@etcd-ts/api";
import { encodeEntry, encodeHardState, sizeEntry, sizeHardState } from "@etcd-ts/api/raftpb";
import type { Entry, HardState } from "@etcd-ts/raft";
import type { Digest } from "../../env.js";
import { type SnapshotMark, snapshotMarkBytes } from "./messages.js";
import { alignFrame, frameAlignment, RecordType, writeFrame } from "./record.js";

/** Blocks start small and grow, because a member that has just started may write little. */
const firstBlockSizeBytes = 1 << 14;
const blockSizeBytesMax = 4 << 20;
const blockGrowth = 4;
const crcVarintSizeMax = 5;

export class Framer {
  readonly #digest: Digest;
  #full: Uint8Array[] = [];
  #block: Uint8Array = new Uint8Array(0);
  #nextBlockSizeBytes = firstBlockSizeBytes;
  /** The start and the end of the bytes in the block that `take` has not returned yet. */
  #taken = 0;
  #used = 0;
  #fullBytes = 0;
  #crc: number;

  /** `crc` is the running checksum of the log so far. */
  constructor(digest: Digest, crc: number) {
    this.#digest = digest;
    this.#crc = crc;
  }

  /** The running checksum after the last record. */
  get crc(): number {
    return this.#crc;
  }

  /** Bytes framed since the last `take`. */
  get size(): number {
    return this.#fullBytes + this.#used - this.#taken;
  }

  entry(entry: Entry): void {
    const size = sizeEntry(entry);
    const at = this.#reserve(size);
    const end = encodeEntry(entry, this.#block, at);
    assert(end === at + size, "an entry fills its record");
    this.#finish(RecordType.entry, at, size);
  }

  state(state: HardState): void {
    const size = sizeHardState(state);
    const at = this.#reserve(size);
    const end = encodeHardState(state, this.#block, at);
    assert(end === at + size, "a hard state fills its record");
    this.#finish(RecordType.state, at, size);
  }

  metadata(bytes: Uint8Array): void {
    this.#record(RecordType.metadata, bytes);
  }

  snapshot(mark: SnapshotMark): void {
    this.#record(RecordType.snapshot, snapshotMarkBytes(mark));
  }

  /** Frames a record that holds only the running checksum. */
  checksum(): void {
    this.#reserve(0);
    const payload = this.#used + frameAlignment;
    const end = this.#header(RecordType.checksum, payload);
    this.#used = writeFrame(this.#block, this.#used, end - payload);
  }

  /** What was framed since the last call, in order. The bytes do not change before `rewind`. */
  take(): readonly Uint8Array[] {
    const parts = this.#full;
    parts.push(this.#block.subarray(this.#taken, this.#used));
    this.#full = [];
    this.#fullBytes = 0;
    this.#taken = this.#used;
    return parts;
  }

  /** Declares that nothing that `take` has returned is in use any more. */
  rewind(): void {
    assert(this.size === 0, "framed records are taken before their block is used again");
    // A block that was made for one huge record is not kept.
    if (this.#block.length > blockSizeBytesMax) this.#block = new Uint8Array(0);
    this.#taken = 0;
    this.#used = 0;
  }

  #record(type: RecordType, data: Uint8Array): void {
    const at = this.#reserve(data.length);
    this.#block.set(data, at);
    this.#finish(type, at, data.length);
  }

  /** Reserves space for a record with `size` bytes of data, and returns the offset of the data. */
  #reserve(size: number): number {
    const prefix = frameAlignment + 2 + 1 + crcVarintSizeMax + 1 + sizeVarint32(size);
    const needed = alignFrame(prefix + size);
    if (this.#used + needed > this.#block.length) {
      if (this.#used > this.#taken) this.#full.push(this.#block.subarray(this.#taken, this.#used));
      this.#fullBytes = this.size;
      this.#block = new Uint8Array(Math.max(this.#nextBlockSizeBytes, needed));
      this.#nextBlockSizeBytes = Math.min(this.#nextBlockSizeBytes * blockGrowth, blockSizeBytesMax);
      this.#taken = 0;
      this.#used = 0;
    }
    return this.#used + prefix;
  }

  #finish(type: RecordType, at: number, size: number): void {
    const block = this.#block;
    this.#crc = this.#digest.crc32c(this.#crc, block, at, at + size);
    const payload = this.#used + frameAlignment;
    let end = this.#header(type, payload);
    block[end++] = 0x1a;
    end = writeVarint32(block, end, size);
    if (end !== at) block.copyWithin(end, at, at + size);
    this.#used = writeFrame(block, this.#used, end + size - payload);
  }

  #header(type: RecordType, payload: number): number {
    this.#block[payload] = 0x08;
    this.#block[payload + 1] = type;
    this.#block[payload + 2] = 0x10;
    return writeVarint32(this.#block, payload + 3, this.#crc);
  }
}
