/** What a database file still has of the rows that were written to it, in either data format. */

import { emptyBytes } from "@etcd-ts/api";
import type { RowDigest } from "../storage/backend/database.js";
import type { Codec } from "../storage/blocks/block.js";

export interface StoredRow {
  readonly kind: "row";
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Of the row as it was written; undefined when that is not known. */
  readonly checksum: number | undefined;
  /** The row is known not to match its checksum. */
  readonly isDamaged: boolean;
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
  /** In order. A gap may reach beyond the bounds, but its remains do not. */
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

export function findRow(source: StoredRows, table: number, key: Uint8Array): StoredRow | undefined {
  const after = new Uint8Array(key.length + 1);
  after.set(key);
  const [row] = rowsIn(source, table, key, after);
  return row;
}

export function rowChecksum(crc32c: Codec["crc32c"], key: Uint8Array, value: Uint8Array): number {
  return crc32c(crc32c(0, key), value) | 0;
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

/** How far into a row a flipped bit is looked for. That covers the key and the revisions of nearly every record. */
const correctedBytesMax = 512;

/** The value as it was written, if one flipped bit near its beginning accounts for the damage. */
export function correctedValue(crc32c: Codec["crc32c"], { key, value, checksum }: StoredRow): Uint8Array | undefined {
  const seed = crc32c(0, key);
  return withBitCorrected(value, correctedBytesMax, (bytes) => (crc32c(seed, bytes) | 0) === checksum);
}
