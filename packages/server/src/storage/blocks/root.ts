/**
 * The root: the one row of the raw database that every commit replaces, and from which all blocks are reached and
 * checked. Stored little-endian:
 *
 *     u8   format, 2
 *     u48  id of the next block
 *     u48  the most that the rows have ever taken (see `dataBytes`)
 *     for each table of `tableNames`:  u8 height, 0 when it is empty; u8 size of the reference; the reference
 *     i32  CRC-32C of all of the above
 */

import { assert, bytesFromLatin1, crc32c, emptyBytes } from "@etcd-ts/api";
import { writeUint64 } from "@etcd-ts/store/rows";
import { BlockDamage } from "./block.js";
import { int32At, setInt32, setUint48, uint48At } from "./fields.js";
import { decodeReference, encodeReference, type Reference } from "./reference.js";

/** The tables of the raw database, by number. */
export const blockTableNames: readonly string[] = ["blocks", "root"];
export const blocksTable = 0;
export const rootTable = 1;
export const rootKey: Uint8Array = bytesFromLatin1("root");

/** The key of a block in the table `blocks`. Ids ascend, so new blocks are appended. */
export function blockKey(id: number, key: Uint8Array = new Uint8Array(8)): Uint8Array {
  writeUint64(key, 0, id);
  return key;
}

export interface Tree {
  /** 1 when `top` is a leaf. */
  readonly height: number;
  readonly top: Reference;
}

export interface Root {
  readonly nextId: number;
  readonly peakBytes: number;
  /** By table number; undefined for an empty table. */
  readonly trees: readonly (Tree | undefined)[];
  /** Only in a staged root, which is not stored: the blocks that the next commit removes. */
  readonly replaced?: readonly ReplacedBlock[];
}

export interface ReplacedBlock {
  readonly id: number;
  /** Its size as it is stored. */
  readonly bytes: number;
}

export const emptyRoot: Root = { nextId: 1, peakBytes: 0, trees: [] };

const format = 2;
const headerBytes = 13;
/** What a row takes in a leaf of bbolt besides its key and value. */
const rowOverheadBytes = 16;

/** What the rows take without compression. Equal on all members that have the same rows. */
export function dataBytes(trees: Root["trees"]): number {
  return trees.reduce(
    (sum, tree) => sum + (tree === undefined ? 0 : tree.top.bytes + tree.top.rows * rowOverheadBytes),
    0,
  );
}

export function encodeRoot({ nextId, peakBytes, trees }: Root): Uint8Array {
  const references = Array.from(trees, (tree) => (tree === undefined ? emptyBytes : encodeReference(tree.top)));
  const end = references.reduce((sum, { length }) => sum + 2 + length, headerBytes);
  const bytes = new Uint8Array(end + 4);
  bytes[0] = format;
  setUint48(bytes, 1, nextId);
  setUint48(bytes, 7, peakBytes);
  let at = headerBytes;
  for (const [table, reference] of references.entries()) {
    assert(reference.length <= 0xff, "the size of a reference fits into a byte");
    assert((trees[table]?.top.id ?? 0) < nextId, "a root names only blocks that were stored before it");
    bytes[at] = trees[table]?.height ?? 0;
    bytes[at + 1] = reference.length;
    bytes.set(reference, at + 2);
    at += 2 + reference.length;
  }
  setInt32(bytes, end, crc32c(0, bytes, 0, end));
  return bytes;
}

/** Throws `BlockDamage`. */
export function decodeRoot(bytes: Uint8Array): Root {
  const end = bytes.length - 4;
  if (end < headerBytes || int32At(bytes, end) !== (crc32c(0, bytes, 0, end) | 0)) {
    throw new BlockDamage("its root does not match its checksum");
  }
  if (bytes[0] !== format) throw new Error(`the database has data format ${bytes[0]}, this build knows ${format}`);
  const trees: (Tree | undefined)[] = [];
  for (let at = headerBytes; at < end;) {
    const height = bytes[at] as number;
    const next = at + 2 + (bytes[at + 1] as number);
    trees.push(height === 0 ? undefined : { height, top: decodeReference(bytes, at + 2, next) });
    at = next;
  }
  return { nextId: uint48At(bytes, 1), peakBytes: uint48At(bytes, 7), trees };
}
