/** What a database file still has of the rows that were written to it, in either data format. */

import { compareBytes, emptyBytes } from "@etcd-ts/api";
import type { RowDigest } from "../database.js";
import type { Codec } from "../storage/blocks/block.js";

export interface StoredRow {
  readonly kind: "row";
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The checksum that the row had when it was written, if that is known. */
  readonly checksum: number | undefined;
  /** The row is known not to match its checksum. */
  readonly isDamaged: boolean;
  /** It replaces a damaged or lost row, and only the checksum says that it is the right one. */
  readonly isUncertain?: boolean;
}

/** The rows with lo ≤ key < hi, of which not even the keys are known. */
export interface Gap {
  readonly kind: "gap";
  readonly lo: Uint8Array;
  readonly hi: Uint8Array | undefined;
  readonly digest: RowDigest;
  /** Rows that may be among them, in order. Some may be missing, deleted or damaged. */
  remains(): Iterable<StoredRow>;
}

export interface StoredRows {
  /** Yields rows and gaps in order. A gap may reach beyond the bounds, but its remains do not. */
  pieces(table: number, lo?: Uint8Array, hi?: Uint8Array): Iterable<StoredRow | Gap>;
}

/** All rows and remains with lo ≤ key < hi. */
export function* rowsIn(
  source: StoredRows,
  table: number,
  lo: Uint8Array = emptyBytes,
  hi?: Uint8Array,
): Generator<StoredRow> {
  for (const piece of source.pieces(table, lo, hi)) {
    if (piece.kind === "row") yield piece;
    else yield* piece.remains();
  }
}

/** Those of the rows with lo ≤ key < hi. The rows are in order. */
export function* rowsBetween(
  rows: readonly StoredRow[],
  lo: Uint8Array = emptyBytes,
  hi?: Uint8Array,
): Generator<StoredRow> {
  for (const row of rows) {
    if (hi !== undefined && compareBytes(row.key, hi) >= 0) return;
    if (compareBytes(row.key, lo) >= 0) yield row;
  }
}

export function findRow(source: StoredRows, table: number, key: Uint8Array): StoredRow | undefined {
  const after = new Uint8Array(key.length + 1);
  after.set(key);
  const [row] = rowsIn(source, table, key, after);
  return row;
}

export function rowChecksum(crc32c: Codec["crc32c"], key: Uint8Array, value: Uint8Array): number {
  return crc32c(crc32c(0, key), value) | 0;
}

/** Bytes that only one of them has count too. */
export function differingBytes(one: Uint8Array, other: Uint8Array): number {
  return one.reduce((count, byte, at) => count + Number(byte !== other[at]), Math.max(0, other.length - one.length));
}

/**
 * A copy of `bytes` with one bit of the first `sizeMax` bytes flipped, so that `matches` holds. Under CRC-32C no two bits
 * have the same effect. Other damage passes for one bit with a chance of 8 · `sizeMax` in 2^32.
 */
export function withBitCorrected(
  bytes: Uint8Array,
  sizeMax: number,
  matches: (bytes: Uint8Array) => boolean,
): Uint8Array | undefined {
  const copy = new Uint8Array(bytes);
  for (let at = 0; at < Math.min(bytes.length, sizeMax); at++) {
    const byte = bytes[at] as number;
    for (let bit = 1; bit < 0x100; bit <<= 1) {
      copy[at] = byte ^ bit;
      if (matches(copy)) return copy;
    }
    copy[at] = byte;
  }
  return undefined;
}

/** CRC-32C's polynomial, with the bits reversed. */
const polynomial = 0x82f63b78 | 0;

/**
 * The value with the one bit flipped back that would account for the damage, and that bit's byte. A CRC is linear: a bit
 * that is `n` bits from the end changes it by x^n, whatever the other bits are. So one pass tries them all.
 */
export function withFlipUndone(
  crc32c: Codec["crc32c"],
  { key, value, checksum }: StoredRow,
): { readonly bytes: Uint8Array; readonly at: number } | undefined {
  if (checksum === undefined) return undefined;
  const difference = rowChecksum(crc32c, key, value) ^ checksum;
  let effect = 1;
  for (let at = value.length - 1; at >= 0; at--) {
    for (let bit = 0x80; bit > 0; bit >>= 1) {
      effect = (effect >>> 1) ^ (effect & 1 ? polynomial : 0);
      if (effect !== difference) continue;
      const bytes = new Uint8Array(value);
      bytes[at] = (bytes[at] as number) ^ bit;
      return { bytes, at };
    }
  }
  return undefined;
}

/** How far into a row a flipped bit is corrected. That covers the key and the revisions of nearly every record. */
const correctedHeadBytes = 512;
/** A record ends with its lease: a tag and a varint. */
const correctedTailBytes = 11;

/** The value as it was written, if one flipped bit near its beginning or end accounts for the damage. */
export function correctedValue(crc32c: Codec["crc32c"], row: StoredRow): Uint8Array | undefined {
  const undone = withFlipUndone(crc32c, row);
  if (undone === undefined) return undefined;
  const { bytes, at } = undone;
  return at < correctedHeadBytes || at >= bytes.length - correctedTailBytes ? bytes : undefined;
}
