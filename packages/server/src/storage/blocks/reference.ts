/**
 * What a branch, or the root, knows of a block. Stored little-endian:
 *
 *     u48 id, i32 checksum, u8 entries, u48 rows, u48 bytes, i32 sum, i32 weighted, then one u8 for each deleted row
 */

import { assert } from "@etcd-ts/api";
import type { RowDigest } from "../../database.js";
import { int32At, setInt32, setUint48, uint48At } from "./fields.js";

/** The digest and `bytes` cover all rows below the block, without the deleted ones. */
export interface Reference extends RowDigest {
  /** Never used again for another block, so a block cannot have an older version. */
  readonly id: number;
  /** It covers the block's header: see block.ts. */
  readonly checksum: number;
  /** Entries in the block itself. */
  readonly entries: number;
  /** The size of keys and values, uncompressed. */
  readonly bytes: number;
  /** Positions of the rows that a leaf still holds although they are deleted. */
  readonly deleted: readonly number[];
}

const fixedBytes = 31;
const noPositions: readonly number[] = [];

export function encodeReference(reference: Reference): Uint8Array {
  assert(reference.rows > 0, "no block is kept without a row");
  assert(
    reference.deleted.every((position) => position < reference.entries),
    "a deleted row is one of its leaf",
  );
  const bytes = new Uint8Array(fixedBytes + reference.deleted.length);
  setUint48(bytes, 0, reference.id);
  setInt32(bytes, 6, reference.checksum);
  bytes[10] = reference.entries;
  setUint48(bytes, 11, reference.rows);
  setUint48(bytes, 17, reference.bytes);
  setInt32(bytes, 23, reference.sum);
  setInt32(bytes, 27, reference.weighted);
  if (reference.deleted.length > 0) bytes.set(reference.deleted, fixedBytes);
  return bytes;
}

/** Decodes bytes[start, end), which were checked. The result shares no memory with them. */
export function decodeReference(bytes: Uint8Array, start: number, end: number): Reference {
  return {
    id: uint48At(bytes, start),
    checksum: int32At(bytes, start + 6),
    entries: bytes[start + 10] as number,
    rows: uint48At(bytes, start + 11),
    bytes: uint48At(bytes, start + 17),
    sum: int32At(bytes, start + 23),
    weighted: int32At(bytes, start + 27),
    deleted: end - start === fixedBytes ? noPositions : positionsIn(bytes, start + fixedBytes, end),
  };
}

function positionsIn(bytes: Uint8Array, start: number, end: number): readonly number[] {
  const positions: number[] = [];
  for (let at = start; at < end; at++) positions.push(bytes[at] as number);
  return positions;
}

export function isDeleted({ deleted }: Reference, position: number): boolean {
  return deleted.length > 0 && deleted.includes(position);
}
