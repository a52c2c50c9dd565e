/**
 * Records: `mvccpb.KeyValue` {1 key, 2 create_revision, 3 mod_revision, 4 version, 5 value, 6 lease}, fields ascending,
 * zero and empty ones omitted, as every member must store them byte for byte (the bytes are hashed).
 *
 * A *record chunk* is such a message as field 2 of an enclosing one: 0x12, its length as a varint, its bytes. It is
 * what RangeResponse.kvs, PutResponse.prev_kv and Event.kv hold, so it is spliced there without being decoded.
 */

import { assert, emptyBytes, sizeBigInt, sizeNumber, writeBigInt, writeLatin1, writeNumber } from "@etcd-ts/api";
import { copyBytes } from "./copy-bytes.js";

/** The tag of field 2, length-delimited. */
export const recordChunkTag = 0x12;

/** What a record holds besides key and value. Revisions and version ≥ 0; lease 0n = none. */
export interface RecordMeta {
  createRevision: number;
  modRevision: number;
  version: number;
  lease: bigint;
}

function sizeNumberField(value: number): number {
  return value === 0 ? 0 : 1 + sizeNumber(value);
}

function writeNumberField(tag: number, value: number, target: Uint8Array, offset: number): number {
  if (value === 0) return offset;
  target[offset] = tag;
  return writeNumber(target, offset + 1, value);
}

/** Bytes of the KeyValue message itself, without the chunk's tag and length. */
export function sizeRecord(key: string, valueLength: number, meta: RecordMeta): number {
  let size = sizeNumberField(meta.createRevision) + sizeNumberField(meta.modRevision) + sizeNumberField(meta.version);
  if (key.length > 0) size += 1 + sizeNumber(key.length) + key.length;
  if (valueLength > 0) size += 1 + sizeNumber(valueLength) + valueLength;
  if (meta.lease !== 0n) size += 1 + sizeBigInt(meta.lease);
  return size;
}

/** Writes the KeyValue message; returns the offset after it. `value` is copied. */
export function writeRecord(
  key: string,
  value: Uint8Array,
  meta: RecordMeta,
  target: Uint8Array,
  offset: number,
): number {
  let at = offset;
  if (key.length > 0) {
    target[at] = 0x0a;
    at = writeLatin1(target, writeNumber(target, at + 1, key.length), key);
  }
  at = writeNumberField(0x10, meta.createRevision, target, at);
  at = writeNumberField(0x18, meta.modRevision, target, at);
  at = writeNumberField(0x20, meta.version, target, at);
  if (value.length > 0) {
    target[at] = 0x2a;
    at = copyBytes(value, 0, value.length, target, writeNumber(target, at + 1, value.length));
  }
  if (meta.lease !== 0n) {
    target[at] = 0x30;
    at = writeBigInt(target, at + 1, meta.lease);
  }
  return at;
}

/** Bytes of a record chunk whose KeyValue message has `recordLength` bytes. */
export function sizeChunk(recordLength: number): number {
  return 1 + sizeNumber(recordLength) + recordLength;
}

/** A new buffer with the chunk of the given record. */
export function encodeChunk(key: string, value: Uint8Array, meta: RecordMeta): Uint8Array {
  const length = sizeRecord(key, value.length, meta);
  const chunk = new Uint8Array(sizeChunk(length));
  chunk[0] = recordChunkTag;
  const end = writeRecord(key, value, meta, chunk, writeNumber(chunk, 1, length));
  assert(end === chunk.length, "a record has the size it was given");
  return chunk;
}

/** The KeyValue bytes inside a record chunk; a view of `chunk`. */
export function recordOfChunk(chunk: Uint8Array): Uint8Array {
  let at = 1;
  while ((chunk[at] as number) >= 0x80) at++;
  return chunk.subarray(at + 1);
}

/** A stored row of key `key` that deletes it: only field 1. */
export function encodeTombstone(key: string): Uint8Array {
  return recordOfChunk(encodeChunk(key, emptyBytes, { createRevision: 0, modRevision: 0, version: 0, lease: 0n }));
}

/** A decoded record; `key` and `value` are views of the bytes decoded. */
export interface StoredRecord extends RecordMeta {
  key: Uint8Array;
  value: Uint8Array;
}

/**
 * Decodes a stored KeyValue. The rows are our own or come from another member's database, so anything that is not a
 * KeyValue is corruption, not input: it throws.
 */
export function decodeRecord(bytes: Uint8Array): StoredRecord {
  const record: StoredRecord = {
    key: emptyBytes,
    value: emptyBytes,
    createRevision: 0,
    modRevision: 0,
    version: 0,
    lease: 0n,
  };
  let at = 0;
  while (at < bytes.length) {
    const tag = bytes[at++] as number;
    if (tag === 0x0a || tag === 0x2a) {
      const length = readVarint(bytes, at);
      at = varintEnd(bytes, at);
      assert(at + length <= bytes.length, "a stored record's field ends within the record");
      const field = bytes.subarray(at, at + length);
      if (tag === 0x0a) record.key = field;
      else record.value = field;
      at += length;
    } else {
      const end = varintEnd(bytes, at);
      if (tag === 0x10) record.createRevision = readVarint(bytes, at);
      else if (tag === 0x18) record.modRevision = readVarint(bytes, at);
      else if (tag === 0x20) record.version = readVarint(bytes, at);
      else if (tag === 0x30) record.lease = readVarint64(bytes, at, end);
      else assert(false, "a stored record has only the fields of KeyValue");
      at = end;
    }
  }
  return record;
}

/** The key of a stored KeyValue without decoding the rest; a view of `bytes`. */
export function recordKey(bytes: Uint8Array): Uint8Array {
  if (bytes[0] !== 0x0a) return emptyBytes;
  const length = readVarint(bytes, 1);
  const start = varintEnd(bytes, 1);
  assert(start + length <= bytes.length, "a stored record's key ends within the record");
  return bytes.subarray(start, start + length);
}

/** The value of a stored KeyValue without decoding the rest; a view of `bytes`. */
export function recordValue(bytes: Uint8Array): Uint8Array {
  for (let at = 0; at < bytes.length;) {
    const tag = bytes[at++] as number;
    const start = varintEnd(bytes, at);
    at = tag === 0x0a || tag === 0x2a ? start + readVarint(bytes, at) : start;
    assert(at <= bytes.length, "a stored record's field ends within the record");
    if (tag === 0x2a) return bytes.subarray(start, at);
  }
  return emptyBytes;
}

function varintEnd(bytes: Uint8Array, offset: number): number {
  let at = offset;
  while (at < bytes.length && (bytes[at] as number) >= 0x80) at++;
  assert(at < bytes.length && at - offset < 10, "a stored varint ends within the record");
  return at + 1;
}

function readVarint(bytes: Uint8Array, offset: number): number {
  let value = 0;
  let factor = 1;
  let at = offset;
  let byte: number;
  do {
    byte = bytes[at++] as number;
    value += (byte & 0x7f) * factor;
    factor *= 0x80;
  } while (byte >= 0x80);
  assert(Number.isSafeInteger(value), "a stored revision, version or length fits 53 bits");
  return value;
}

function readVarint64(bytes: Uint8Array, offset: number, end: number): bigint {
  let value = 0n;
  for (let at = end - 1; at >= offset; at--) value = (value << 7n) | BigInt((bytes[at] as number) & 0x7f);
  return BigInt.asIntN(64, value);
}
