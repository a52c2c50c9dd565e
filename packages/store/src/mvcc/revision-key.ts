/**
 * The byte form of a revision: main as uint64 big endian, `_`, sub as uint64 big endian; on a tombstone's row also `t`.
 * It is the row key of the bucket `key`, the value of two rows of `meta`, and what hashes are computed over.
 * Source: server/storage/mvcc/revision.go.
 */

import { assert } from "@etcd-ts/api";
import { readUint64, writeUint64 } from "../uint64.js";

export const revisionKeySize = 17;
export const tombstoneKeySize = 18;

const separator = 0x5f;
const tombstoneMark = 0x74;

export interface RevisionKey {
  readonly main: number;
  readonly sub: number;
  readonly tombstone: boolean;
}

/** Writes the 17 or 18 bytes at offset 0 of `target`, which has room for 18; returns how many. */
export function writeRevisionKey(target: Uint8Array, main: number, sub: number, tombstone: boolean): number {
  writeUint64(target, 0, main);
  target[8] = separator;
  writeUint64(target, 9, sub);
  if (!tombstone) return revisionKeySize;
  target[17] = tombstoneMark;
  return tombstoneKeySize;
}

export function encodeRevisionKey(main: number, sub: number, tombstone = false): Uint8Array {
  const bytes = new Uint8Array(tombstone ? tombstoneKeySize : revisionKeySize);
  writeRevisionKey(bytes, main, sub, tombstone);
  return bytes;
}

export function isRevisionKey(bytes: Uint8Array): boolean {
  return (bytes.length === revisionKeySize || bytes.length === tombstoneKeySize) && bytes[8] === separator;
}

/** Throws unless `bytes` is a revision; an 18th byte other than `t` is ignored, as etcd does. */
export function decodeRevisionKey(bytes: Uint8Array): RevisionKey {
  assert(bytes.length === revisionKeySize || bytes.length === tombstoneKeySize, "a revision has 17 or 18 bytes");
  assert(bytes[8] === separator, "a revision has its separator");
  const [main, sub] = [readMain(bytes), readSub(bytes)];
  assert(Number.isSafeInteger(main) && Number.isSafeInteger(sub), "a stored revision fits 53 bits");
  return { main, sub, tombstone: isTombstoneKey(bytes) };
}

/** Checks nothing, like the next two: they also read damaged keys, and allocate nothing. */
export function readMain(key: Uint8Array): number {
  return readUint64(key, 0);
}

export function readSub(key: Uint8Array): number {
  return readUint64(key, 9);
}

export function isTombstoneKey(key: Uint8Array): boolean {
  return key.length === tombstoneKeySize && key[17] === tombstoneMark;
}
