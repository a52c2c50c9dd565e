/**
 * A few hundred neighbouring keys: the leaf of the index. Their bytes are in one buffer, which begins with the prefix
 * that all of them share. The rest of each key, its *suffix*, follows with its length, in the order of insertion:
 *
 *     keys   /a  /a/1  /a/20         bytes   "/a"  0 ""  3 "/20"  2 "/1"
 *  A second array has the slot and the offset of each key, in key order. Both arrays grow in small steps, so a chunk
 *  that is half full wastes little. The chunk keeps the columns `chunk` and `offset` of its slots up to date.
 */

import { assert, emptyBytes, latin1FromBytes } from "@etcd-ts/api";
import { copyBytes } from "../records/copy-bytes.js";
import { columnChunk, columnMain, columnOffset, columnVersion, rowOf, type SlotRows } from "./slot-rows.js";
import type { UnsortedKeys } from "./unsorted-keys.js";

/** When a new key shortens the prefix, all suffixes grow by that much. This limit bounds that growth. */
const prefixLengthMax = 256;
/** A length below this takes one byte. Any other is this byte and four more. */
const longMark = 255;
const noEntries = new Uint32Array(0);
/** Where a key is put together before it becomes a string. */
const scratch = new Uint8Array(1024);

/** The keys at positions [lo, hi) of a chunk. */
export interface KeyRun {
  readonly chunk: KeyChunk;
  readonly lo: number;
  readonly hi: number;
}

export class KeyChunk {
  readonly id: number;
  readonly #rows: SlotRows;
  readonly #resized: (growthBytes: number) => void;
  #bytes: Uint8Array = emptyBytes;
  #usedBytes = 0;
  /** The part of `#usedBytes` that belonged to removed keys. */
  #removedBytes = 0;
  #prefixLength = 0;
  /** Slot and offset of each key. */
  #entries: Uint32Array = noEntries;
  #length = 0;
  /** Keys whose newest revision is not a tombstone. The `KeySet` updates it when a key is deleted or recreated. */
  live = 0;
  /** No key of the chunk has a newer revision than this main. */
  newestMain = 0;
  /** No key of the chunk was created or deleted after this main, so `live` holds for all revisions since. */
  liveSinceMain = 0;
  /**
   * A cached count at an earlier revision, which the next page of a list needs again. The revision is −1 if there is
   * none.
   */
  countedMain = -1;
  counted = 0;

  /** `resized` is called with each change of `sizeBytes`. */
  constructor(id: number, rows: SlotRows, resized: (growthBytes: number) => void) {
    this.id = id;
    this.#rows = rows;
    this.#resized = resized;
  }

  /** How many keys there are. */
  get length(): number {
    return this.#length;
  }

  /** What the keys take in the buffer. */
  get keyBytes(): number {
    return this.#usedBytes - this.#removedBytes;
  }

  /** The allocated bytes. */
  get sizeBytes(): number {
    return this.#bytes.length + this.#entries.byteLength;
  }

  /** A view that is valid until the next change. */
  get prefix(): Uint8Array {
    return this.#bytes.subarray(0, this.#prefixLength);
  }

  slot(at: number): number {
    return this.#entries[at * 2] as number;
  }

  /** The key at a position, cut after `lengthMax` characters. */
  key(at: number, lengthMax?: number): string {
    return this.keyAtOffset(this.#offset(at), lengthMax);
  }

  keyAtOffset(offset: number, lengthMax: number = Number.MAX_SAFE_INTEGER): string {
    const bytes = this.#bytes;
    const prefixLength = Math.min(this.#prefixLength, lengthMax);
    const start = suffixStart(bytes, offset);
    const length = Math.min(prefixLength + suffixLength(bytes, offset), lengthMax);
    const target = length <= scratch.length ? scratch : new Uint8Array(length);
    for (let at = 0; at < prefixLength; at++) target[at] = bytes[at] as number;
    copyBytes(bytes, start, start + length - prefixLength, target, prefixLength);
    return latin1FromBytes(target, 0, length);
  }

  hasKeyAtOffset(offset: number, key: string): boolean {
    const bytes = this.#bytes;
    const prefixLength = this.#prefixLength;
    const length = key.length;
    if (length !== prefixLength + suffixLength(bytes, offset)) return false;
    const shift = suffixStart(bytes, offset) - prefixLength;
    for (let at = 0; at < prefixLength; at++) if (key.charCodeAt(at) !== bytes[at]) return false;
    for (let at = prefixLength; at < length; at++) if (key.charCodeAt(at) !== bytes[at + shift]) return false;
    return true;
  }

  /** The same for the key in key[start, end). */
  hasKeyBytesAtOffset(offset: number, key: Uint8Array, start: number, end: number): boolean {
    const bytes = this.#bytes;
    const prefixLength = this.#prefixLength;
    const length = end - start;
    if (length !== prefixLength + suffixLength(bytes, offset)) return false;
    const shift = suffixStart(bytes, offset) - prefixLength;
    for (let at = 0; at < prefixLength; at++) if (key[start + at] !== bytes[at]) return false;
    for (let at = prefixLength; at < length; at++) if (key[start + at] !== bytes[at + shift]) return false;
    return true;
  }

  /** Position of the first key that is ≥ `key`. */
  lowerBound(key: string): number {
    const shared = this.#sharedLength(key);
    // A key that ends within the prefix gives `NaN`, which is not greater.
    if (shared < this.#prefixLength) return key.charCodeAt(shared) > (this.#bytes[shared] as number) ? this.#length : 0;
    let lo = 0;
    let hi = this.#length;
    // Keys may share far more than the chunk's prefix. What `key` shares with both bounds is not compared again.
    let sharedWithLo = shared;
    let sharedWithHi = shared;
    while (lo < hi) {
      const middle = (lo + hi) >>> 1;
      const order = this.#compare(this.#offset(middle), key, Math.min(sharedWithLo, sharedWithHi));
      if (order < 0) {
        lo = middle + 1;
        sharedWithLo = ~order;
      } else {
        hi = middle;
        sharedWithHi = order;
      }
    }
    return lo;
  }

  /** The length that the first key shares with `key`, which is at least `known`. It is complemented if the first key is ≤ `key`. */
  compareFirst(key: string, known: number): number {
    const shared = this.#sharedLength(key);
    if (shared < this.#prefixLength) return key.charCodeAt(shared) > (this.#bytes[shared] as number) ? ~shared : shared;
    const offset = this.#offset(0);
    const order = this.#compare(offset, key, Math.max(shared, known));
    return order === this.#prefixLength + suffixLength(this.#bytes, offset) ? ~order : order;
  }

  /** Inserts a key at the position where it belongs. */
  insert(at: number, key: string, slot: number): void {
    const length = this.#length;
    if (length === 0) this.#beginWith(key);
    else if (at === 0 || at === length) {
      // Only a first or last key can shorten the prefix: a key between two others shares it.
      const shared = this.#sharedLength(key);
      if (shared < this.#prefixLength) this.#pack([{ chunk: this, lo: 0, hi: length }], shared);
    }
    const prefixLength = this.#prefixLength;
    const offset = this.#usedBytes;
    this.#reserve(entrySize(key.length - prefixLength));
    const bytes = this.#bytes;
    const shift = writeLength(bytes, offset, key.length - prefixLength) - prefixLength;
    for (let from = prefixLength; from < key.length; from++) bytes[from + shift] = key.charCodeAt(from);
    this.#usedBytes = key.length + shift;
    this.#entries.copyWithin(at * 2 + 2, at * 2, length * 2);
    this.#length++;
    this.#place(at, slot, offset);
  }

  /** One of its keys may have been created or deleted at `main`. */
  createdOrDeleted(main: number): void {
    if (this.liveSinceMain < main) this.liveSinceMain = main;
    if (main <= this.countedMain) this.countedMain = -1;
  }

  /** Removes a deleted key. */
  remove(at: number): void {
    this.#removedBytes += entrySize(suffixLength(this.#bytes, this.#offset(at)));
    this.#entries.copyWithin(at * 2, at * 2 + 2, this.#length * 2);
    this.#length--;
    if (this.#length > 0 && this.#removedBytes * 3 > this.#usedBytes)
      this.fill([{ chunk: this, lo: 0, hi: this.#length }]);
  }

  /** Replaces the keys by those of `runs`, which ascend, are not empty and may be this chunk's own. */
  fill(runs: readonly KeyRun[]): void {
    const first = runs[0] as KeyRun;
    const last = runs.at(-1) as KeyRun;
    const lowest = first.chunk.key(first.lo, prefixLengthMax);
    const highest = last.chunk.key(last.hi - 1, prefixLengthMax);
    let shared = 0;
    while (shared < lowest.length && lowest.charCodeAt(shared) === highest.charCodeAt(shared)) shared++;
    this.#pack(runs, shared);
  }

  /** The prefix and the keys at `positions`, in the form that `load` takes. */
  save(positions: readonly number[]): Uint8Array {
    const bytes = this.#bytes;
    const saved = new Uint8Array(this.keyBytes);
    let end = copyBytes(bytes, 0, this.#prefixLength, saved, 0);
    for (const at of positions) {
      const offset = this.#offset(at);
      end = copyBytes(bytes, offset, suffixStart(bytes, offset) + suffixLength(bytes, offset), saved, end);
    }
    return saved.subarray(0, end);
  }

  /**
   * Fills an empty chunk with what `save` made, and keeps `bytes`. `addKey` gets the place of each suffix in `bytes` and
   * returns the key's slot, whose revision is set.
   */
  load(bytes: Uint8Array, prefixLength: number, count: number, addKey: (lo: number, hi: number) => number): void {
    this.#setArrays(bytes, new Uint32Array(count * 2));
    this.#usedBytes = bytes.length;
    this.#prefixLength = prefixLength;
    this.#length = count;
    let offset = prefixLength;
    for (let at = 0; at < count; at++) {
      const start = suffixStart(bytes, offset);
      const end = start + suffixLength(bytes, offset);
      assert(end <= bytes.length, "a saved key ends within its chunk");
      this.#place(at, addKey(start, end), offset);
      offset = end;
    }
    assert(offset === bytes.length, "a saved chunk holds only its keys");
  }

  /** Fills an empty chunk with the keys of `slots`, which ascend. */
  loadSorted(keys: UnsortedKeys, slots: Uint32Array): void {
    const first = slots[0] as number;
    const prefixLength = keys.sharedLength(first, slots.at(-1) as number, 0, prefixLengthMax);
    const bytes = new Uint8Array(
      slots.reduce((size, slot) => size + entrySize(keys.length(slot) - prefixLength), prefixLength),
    );
    let end = copyBytes(keys.bytes, keys.start(first), keys.start(first) + prefixLength, bytes, 0);
    for (const slot of slots) {
      end = writeLength(bytes, end, keys.length(slot) - prefixLength);
      end = copyBytes(keys.bytes, keys.start(slot) + prefixLength, keys.start(slot + 1), bytes, end);
    }
    let next = 0;
    this.load(bytes, prefixLength, slots.length, () => slots[next++] as number);
  }

  #setArrays(bytes: Uint8Array, entries: Uint32Array): void {
    this.#resized(bytes.length + entries.byteLength - this.sizeBytes);
    this.#bytes = bytes;
    this.#entries = entries;
  }

  #offset(at: number): number {
    return this.#entries[at * 2 + 1] as number;
  }

  /** Records the position of a key whose revision is already set, and updates the counters. */
  #place(at: number, slot: number, offset: number): void {
    this.#entries[at * 2] = slot;
    this.#entries[at * 2 + 1] = offset;
    const page = this.#rows.page(slot);
    const row = rowOf(slot);
    page[row + columnChunk] = this.id;
    page[row + columnOffset] = offset;
    if (page[row + columnVersion] !== 0) this.live++;
    const main = page[row + columnMain] as number;
    if (this.newestMain < main) this.newestMain = main;
    this.createdOrDeleted(main);
  }

  /** How much of the prefix `key` begins with. */
  #sharedLength(key: string): number {
    const bytes = this.#bytes;
    const end = Math.min(key.length, this.#prefixLength);
    let at = 0;
    while (at < end && key.charCodeAt(at) === bytes[at]) at++;
    return at;
  }

  /**
   * The length that the key at `offset` shares with `key`, or its complement if that key is the lesser. They are known to share
   * `known` bytes, which include the prefix.
   */
  #compare(offset: number, key: string, known: number): number {
    const bytes = this.#bytes;
    const prefixLength = this.#prefixLength;
    const length = prefixLength + suffixLength(bytes, offset);
    const shift = suffixStart(bytes, offset) - prefixLength;
    const end = Math.min(length, key.length);
    for (let at = known; at < end; at++) {
      const difference = (bytes[at + shift] as number) - key.charCodeAt(at);
      if (difference !== 0) return difference < 0 ? ~at : at;
    }
    return length < key.length ? ~end : end;
  }

  #beginWith(key: string): void {
    const prefixLength = Math.min(key.length, prefixLengthMax);
    this.#setArrays(new Uint8Array(prefixLength), this.#entries);
    for (let at = 0; at < prefixLength; at++) this.#bytes[at] = key.charCodeAt(at);
    this.#prefixLength = prefixLength;
    this.#usedBytes = prefixLength;
  }

  /** Grows the arrays so that one more key fits. */
  #reserve(size: number): void {
    const needed = this.#usedBytes + size;
    if (needed > this.#bytes.length) {
      const grown = new Uint8Array(needed + Math.max(256, needed >>> 3));
      grown.set(this.#bytes);
      this.#setArrays(grown, this.#entries);
    }
    if (this.#length * 2 === this.#entries.length) {
      const grown = new Uint32Array((this.#length + Math.max(32, this.#length >>> 3)) * 2);
      grown.set(this.#entries);
      this.#setArrays(this.#bytes, grown);
    }
  }

  /** Repacks the keys of `runs` without free space. They all share `prefixLength` bytes. */
  #pack(runs: readonly KeyRun[], prefixLength: number): void {
    let size = prefixLength;
    let count = 0;
    const sources = runs.map(({ chunk, lo, hi }) => {
      const source = {
        bytes: chunk.#bytes,
        entries: chunk.#entries,
        extra: chunk.#prefixLength - prefixLength,
        lo,
        hi,
      };
      for (let at = lo; at < hi; at++) size += entrySize(suffixLength(source.bytes, chunk.#offset(at)) + source.extra);
      count += hi - lo;
      return source;
    });
    const first = runs[0] as KeyRun;
    const prefix = first.chunk.key(first.lo, prefixLength);
    const target = new Uint8Array(size);
    for (let at = 0; at < prefixLength; at++) target[at] = prefix.charCodeAt(at);
    this.#setArrays(target, new Uint32Array(count * 2));
    this.#usedBytes = size;
    this.#removedBytes = 0;
    this.#prefixLength = prefixLength;
    this.#length = 0;
    this.live = 0;
    this.newestMain = 0;
    this.liveSinceMain = 0;
    this.countedMain = -1;
    let end = prefixLength;
    // `extra` bytes move from the old prefix into each suffix; if it is negative, the other way.
    for (const { bytes, entries, extra, lo, hi } of sources) {
      for (let at = lo; at < hi; at++) {
        const offset = entries[at * 2 + 1] as number;
        const start = suffixStart(bytes, offset);
        const length = suffixLength(bytes, offset);
        this.#place(this.#length++, entries[at * 2] as number, end);
        end = writeLength(target, end, length + extra);
        if (extra > 0) end = copyBytes(bytes, prefixLength, prefixLength + extra, target, end);
        end = copyBytes(bytes, start + Math.max(0, -extra), start + length, target, end);
      }
    }
  }
}

function entrySize(length: number): number {
  return length + (length < longMark ? 1 : 5);
}

/** Returns the offset after it. */
function writeLength(bytes: Uint8Array, offset: number, length: number): number {
  bytes[offset] = Math.min(length, longMark);
  if (length < longMark) return offset + 1;
  for (let at = 0; at < 4; at++) bytes[offset + 1 + at] = length >>> (8 * at);
  return offset + 5;
}

function suffixLength(bytes: Uint8Array, offset: number): number {
  const first = bytes[offset] as number;
  if (first < longMark) return first;
  let length = 0;
  for (let at = 4; at > 0; at--) length = (length << 8) | (bytes[offset + at] as number);
  return length;
}

function suffixStart(bytes: Uint8Array, offset: number): number {
  return offset + ((bytes[offset] as number) < longMark ? 1 : 5);
}
