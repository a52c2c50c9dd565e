/**
 * Where the fields of an LMDB file lie.
 *
 * Source: the layout of data version 2 in lmdb-js's mdb.c (MDB_page_header, MDB_meta, MDB_db, MDB_node, MDB_ovpage).
 */

import { endianness } from "node:os";

/** Page numbers and counts have the width and byte order of the machine; only this layout is known here. */
export const isKnownLayout: boolean = endianness() === "LE" && process.arch.endsWith("64");

export const wordBytes = 8;
export const metaPages = 2;
export const pageHeader = {
  number: 0,
  transaction: 8,
  flags: 18,
  lower: 20,
  upper: 22,
  overflowPages: 20,
  bytes: 24,
} as const;
export const pageKind = { branch: 0x01, leaf: 0x02, overflow: 0x04, meta: 0x08, mask: 0x6f } as const;
export const metaField = {
  magic: 24,
  version: 28,
  freeTree: 48,
  mainTree: 96,
  lastPage: 144,
  transaction: 152,
  bytes: 168,
} as const;
export const treeField = { pageSize: 0, flags: 4, depth: 6, rows: 32, root: 40, bytes: 48 } as const;
export const nodeField = { flags: 4, keySize: 6, bytes: 8 } as const;
export const nodeKind = { inline: 0, overflow: 1, table: 2 } as const;
export const overflowField = { page: 0, pages: 16, bytes: 24 } as const;
export const magic = 0xbeefc0de;
export const dataVersion = 2;
export const depthMax = 32;
export const pageSizes: readonly number[] = [4096, 8192, 16384, 32768, 65536];

export interface Tree {
  readonly flags: number;
  readonly depth: number;
  readonly rows: number;
  /** Undefined for an empty tree. */
  readonly root: number | undefined;
}

export function readTree(bytes: Buffer, at: number): Tree {
  const isEmpty = bytes.readBigInt64LE(at + treeField.root) === -1n;
  return {
    flags: bytes.readUInt16LE(at + treeField.flags),
    depth: bytes.readUInt16LE(at + treeField.depth),
    rows: word(bytes, at + treeField.rows),
    root: isEmpty ? undefined : word(bytes, at + treeField.root),
  } as const;
}

export function keyOf(page: Buffer, at: number): Buffer {
  return page.subarray(at + nodeField.bytes, at + nodeField.bytes + page.readUInt16LE(at + nodeField.keySize));
}

/** Above 2^53 the result is not exact, but still larger than any valid value. */
export function word(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * 2 ** 32;
}

/** lmdb-js's limit for 4 KiB pages. */
export const keySizeMax = 1978;
