/**
 * A block: consecutive entries of one table. The entries of a leaf are rows. Those of a branch are the first keys of the
 * blocks below it, with their references. Stored little-endian:
 *
 *     u8   kind
 *     u8   number of entries
 *     for each entry:  i32 end of its key, i32 end of its value, i32 CRC-32C of key and value (0 in a branch)
 *     the keys
 *     the values, in a compressed leaf as one piece of LZ4
 *
 * The checksum in the block's reference is seeded with the block's id. It covers all of a branch, and all of a leaf but
 * the values. Each value is checked by its row's checksum when it is read. So a damaged value leaves the other rows
 * readable, and a row that moves to another block takes its checksum along: rewriting cannot make damage look intact.
 */

import { assert, combineCrc32c } from "@etcd-ts/api";
import type { Digest } from "../../env.js";
import { compareKey, int32At, setInt32 } from "./fields.js";
import type { Lz4 } from "./lz4.js";
import { decodeReference, type Reference } from "./reference.js";

export interface Codec {
  readonly crc32c: Digest["crc32c"];
  readonly lz4: Lz4;
}

/** The message is a finding: it completes "the file is damaged:", and contains no key and no value. */
export class BlockDamage extends Error {}

export const blockKind = { leaf: 1, compressedLeaf: 2, branch: 3 } as const;

export interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly checksum: number;
}

export function newRow(key: Uint8Array, value: Uint8Array, { crc32c }: Codec): Entry {
  return { key, value, checksum: crc32c(crc32c(0, key), value) | 0 };
}

/** The entries of a branch from `start` up to `end`. */
export interface Children {
  readonly branch: Block;
  readonly start: number;
  readonly end: number;
}

const entriesAt = 2;
const entryBytes = 12;

/** A view of a block's bytes. Unless `isPlain`, the values of a stored leaf are read with `checkedValue` or `decodeInto`. */
export class Block {
  readonly bytes: Uint8Array;
  readonly count: number;
  readonly isBranch: boolean;
  readonly #keysAt: number;
  readonly #valuesAt: number;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.count = bytes[1] ?? 0;
    this.isBranch = bytes[0] === blockKind.branch;
    this.#keysAt = entriesAt + this.count * entryBytes;
    this.#valuesAt = this.#keyAt(this.count);
  }

  /** Lays out a branch of 1 to 255 entries of other branches, in the bytes that `allocate` returns. */
  static join(parts: readonly Children[], allocate: (size: number) => Uint8Array): Block {
    let count = 0;
    let keyBytes = 0;
    let valueBytes = 0;
    for (const { branch, start, end } of parts) {
      count += end - start;
      keyBytes += branch.#keyAt(end) - branch.#keyAt(start);
      valueBytes += branch.#valueAt(end) - branch.#valueAt(start);
    }
    assert(count <= 0xff, "the number of entries fits into a byte");
    const keysAt = entriesAt + count * entryBytes;
    const valuesAt = keysAt + keyBytes;
    const bytes = allocate(valuesAt + valueBytes);
    bytes[0] = blockKind.branch;
    bytes[1] = count;
    let at = entriesAt;
    let keyEnd = 0;
    let valueEnd = 0;
    for (const { branch, start, end } of parts) {
      bytes.set(branch.bytes.subarray(branch.#keyAt(start), branch.#keyAt(end)), keysAt + keyEnd);
      bytes.set(branch.bytes.subarray(branch.#valueAt(start), branch.#valueAt(end)), valuesAt + valueEnd);
      const keyShift = keyEnd - branch.#keyAt(start);
      const valueShift = valueEnd - branch.#valueAt(start);
      for (let position = start + 1; position <= end; position++, at += entryBytes) {
        keyEnd = keyShift + branch.#keyAt(position);
        valueEnd = valueShift + branch.#valueAt(position);
        setInt32(bytes, at, keyEnd);
        setInt32(bytes, at + 4, valueEnd);
        setInt32(bytes, at + 8, 0);
      }
    }
    return new Block(bytes);
  }

  /** Bytes with the values uncompressed. */
  get decodedSize(): number {
    return this.#valueAt(this.count);
  }

  /** Whether it is a leaf whose values can be read as they are stored. */
  get isPlain(): boolean {
    return this.bytes[0] === blockKind.leaf && this.bytes.length === this.decodedSize;
  }

  get isCompressed(): boolean {
    return this.bytes[0] === blockKind.compressedLeaf;
  }

  /** The bytes of all keys and uncompressed values. */
  get entryBytes(): number {
    return this.decodedSize - this.#keysAt;
  }

  /** Whether the header describes these bytes, and the keys ascend. The bytes may be anything. */
  isWellFormed(): boolean {
    if (this.count === 0 || this.#keysAt > this.bytes.length || this.#valuesAt > this.bytes.length) return false;
    for (let position = 0, previous = 0, start = this.#keysAt; position < this.count; position++) {
      const end = this.#keyAt(position + 1);
      if (end < start || end > this.#valuesAt || this.#valueAt(position + 1) < this.#valueAt(position)) return false;
      if (position > 0 && compareKey(this.bytes, previous, start, this.bytes, start, end) >= 0) return false;
      previous = start;
      start = end;
    }
    if (this.isCompressed) return this.bytes.length <= this.decodedSize;
    return this.isPlain || (this.isBranch && this.bytes.length === this.decodedSize);
  }

  /** The checksum that a reference to this block must have. The bytes may be anything. */
  checksumAs(id: number, { crc32c }: Codec): number | undefined {
    const end = this.isBranch ? this.bytes.length : this.#valuesAt;
    return end < this.#keysAt || end > this.bytes.length ? undefined : crc32c(id >>> 0, this.bytes, 0, end) | 0;
  }

  key(position: number): Uint8Array {
    return this.bytes.subarray(this.#keyAt(position), this.#keyAt(position + 1));
  }

  /** Not checked yet: see `isIntact`. */
  value(position: number): Uint8Array {
    return this.bytes.subarray(this.#valueAt(position), this.#valueAt(position + 1));
  }

  /** The bytes that key and value take together. */
  size(position: number): number {
    return this.#keyAt(position + 1) - this.#keyAt(position) + this.#valueAt(position + 1) - this.#valueAt(position);
  }

  entry(position: number): Entry {
    return { key: this.key(position), value: this.value(position), checksum: this.checksum(position) };
  }

  checksum(position: number): number {
    return int32At(this.bytes, entriesAt + position * entryBytes + 8);
  }

  keyChecksum(position: number, { crc32c }: Codec): number {
    return crc32c(0, this.bytes, this.#keyAt(position), this.#keyAt(position + 1));
  }

  /** Whether a row matches its checksum. */
  isIntact(position: number, codec: Codec): boolean {
    const seed = this.keyChecksum(position, codec);
    const found = codec.crc32c(seed, this.bytes, this.#valueAt(position), this.#valueAt(position + 1));
    return (found | 0) === this.checksum(position);
  }

  /**
   * Whether the rows from `start` up to `end` match their checksums. One CRC of all their values is compared with what those
   * checksums give for it, because a call for each small value would cost more than its bytes.
   */
  areIntact(start: number, end: number, codec: Codec): boolean {
    let expected = 0;
    for (let position = start; position < end; position++) {
      // A CRC is linear, so the key's checksum cancels the key in the row's.
      const before = expected ^ this.keyChecksum(position, codec);
      expected = combineCrc32c(before, this.checksum(position), this.#valueAt(position + 1) - this.#valueAt(position));
    }
    return codec.crc32c(0, this.bytes, this.#valueAt(start), this.#valueAt(end)) === expected;
  }

  /**
   * The value of a row of any leaf, or undefined if it does not match its checksum. A compressed leaf is decoded only up to
   * that row, and the view is then valid until the codec decodes again.
   */
  checkedValue(position: number, codec: Codec): Uint8Array | undefined {
    const valuesAt = this.#valuesAt;
    const start = this.#valueAt(position);
    const end = this.#valueAt(position + 1);
    let value: Uint8Array;
    if (this.isCompressed) value = codec.lz4.decode(this.bytes.subarray(valuesAt), start - valuesAt, end - valuesAt);
    else if (end <= this.bytes.length) value = this.bytes.subarray(start, end);
    // A leaf that was cut short must give the same rows as in a scan.
    else value = this.decodeInto(new Uint8Array(this.decodedSize), codec).value(position);
    return (codec.crc32c(this.keyChecksum(position, codec), value) | 0) === this.checksum(position) ? value : undefined;
  }

  /** Only a branch has references. */
  reference(position: number): Reference {
    return decodeReference(this.bytes, this.#valueAt(position), this.#valueAt(position + 1));
  }

  /** Negative when the entry's key sorts before `key`. */
  compare(position: number, key: Uint8Array): number {
    return compareKey(this.bytes, this.#keyAt(position), this.#keyAt(position + 1), key);
  }

  /** The position of the first entry whose key is not below `key`; `count` when there is none. */
  lowerBound(key: Uint8Array): number {
    const found = this.#search(key);
    return found < 0 ? ~found : found;
  }

  /** The position of the entry with this key, or −1. */
  find(key: Uint8Array): number {
    return Math.max(-1, this.#search(key));
  }

  /** The entry of a branch below which `key` belongs. */
  childFor(key: Uint8Array): number {
    const found = this.#search(key);
    return found < 0 ? Math.max(0, ~found - 1) : found;
  }

  /**
   * Returns the position of the entry with this key, or the complement of the position where it would be. The revisions in
   * a block differ only in their last bytes, so a comparison skips the prefix that `key` shares with both bounds.
   */
  #search(key: Uint8Array): number {
    const { bytes } = this;
    let lo = 0;
    let hi = this.count;
    let sharedWithLo = 0;
    let sharedWithHi = 0;
    while (lo < hi) {
      const middle = (lo + hi) >>> 1;
      const start = this.#keyAt(middle);
      const size = this.#keyAt(middle + 1) - start;
      const sharedMax = Math.min(size, key.length);
      let shared = Math.min(sharedWithLo, sharedWithHi);
      while (shared < sharedMax && bytes[start + shared] === key[shared]) shared++;
      const order =
        shared < sharedMax ? (bytes[start + shared] as number) - (key[shared] as number) : size - key.length;
      if (order === 0) return middle;
      if (order < 0) {
        lo = middle + 1;
        sharedWithLo = shared;
      } else {
        hi = middle;
        sharedWithHi = shared;
      }
    }
    return ~lo;
  }

  /**
   * A copy in `target`, which has `decodedSize` bytes, with the values uncompressed. Values that cannot be decoded become
   * zeros, and so fail their checksums.
   */
  decodeInto(target: Uint8Array, { lz4 }: Codec): Block {
    if (this.isCompressed) {
      target.set(this.bytes.subarray(0, this.#valuesAt));
      target[0] = blockKind.leaf;
      target.set(lz4.decode(this.bytes.subarray(this.#valuesAt), 0, target.length - this.#valuesAt), this.#valuesAt);
    } else {
      target.set(this.bytes.subarray(0, target.length));
      target.fill(0, this.bytes.length);
    }
    return new Block(target);
  }

  /** Compresses the values in place, and returns the new view. Undefined, and no change, unless that saves an eighth. */
  compress({ lz4 }: Codec): Block | undefined {
    const values = this.bytes.subarray(this.#valuesAt);
    const packed = lz4.compress(values);
    if (packed.length > values.length - (values.length >>> 3)) return undefined;
    this.bytes[0] = blockKind.compressedLeaf;
    values.set(packed);
    return new Block(this.bytes.subarray(0, this.#valuesAt + packed.length));
  }

  #keyAt(position: number): number {
    return position === 0 ? this.#keysAt : this.#keysAt + int32At(this.bytes, entriesAt + (position - 1) * entryBytes);
  }

  #valueAt(position: number): number {
    if (position === 0) return this.#valuesAt;
    return this.#valuesAt + int32At(this.bytes, entriesAt + (position - 1) * entryBytes + 4);
  }
}

/** The block matches the reference's checksum, so only a bug in a writer can make the two disagree. */
export function assertDescribes({ entries, rows, deleted }: Reference, block: Block): void {
  assert(entries === block.count, "a reference counts the entries of its block");
  if (block.isBranch) assert(deleted.length === 0, "only leaves have deleted rows");
  else assert(rows + deleted.length === entries, "each row of a leaf is either counted or deleted");
}

/** Lays out 1 to 255 entries, uncompressed, in the bytes that `allocate` returns. */
export function encodeBlock(kind: number, entries: readonly Entry[], allocate: (size: number) => Uint8Array): Block {
  assert(entries.length <= 0xff, "the number of entries fits into a byte");
  let keyBytes = 0;
  let valueBytes = 0;
  for (const { key, value } of entries) {
    keyBytes += key.length;
    valueBytes += value.length;
  }
  const keysAt = entriesAt + entries.length * entryBytes;
  const valuesAt = keysAt + keyBytes;
  const bytes = allocate(valuesAt + valueBytes);
  bytes[0] = kind;
  bytes[1] = entries.length;
  let at = entriesAt;
  let keyEnd = 0;
  let valueEnd = 0;
  for (const { key, value, checksum } of entries) {
    bytes.set(key, keysAt + keyEnd);
    bytes.set(value, valuesAt + valueEnd);
    keyEnd += key.length;
    valueEnd += value.length;
    setInt32(bytes, at, keyEnd);
    setInt32(bytes, at + 4, valueEnd);
    setInt32(bytes, at + 8, checksum);
    at += entryBytes;
  }
  return new Block(bytes);
}
