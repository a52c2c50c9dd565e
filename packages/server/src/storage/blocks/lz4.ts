/**
 * LZ4 in JavaScript, for the simulator and for platforms without the native module or WebAssembly. All use one format:
 * the size of the original as a little-endian u32, then one LZ4 block.
 *
 * Source: "LZ4 Block Format Description" (lz4_Block_format.md).
 */

import { BlockBuffer } from "./block-buffer.js";

export interface Lz4 {
  compress(source: Uint8Array): Uint8Array;
  /**
   * Returns bytes [start, end) of the original, and decodes nothing after them. The view is valid until the next call. Any
   * `source` is safe: what cannot be decoded becomes zeros, so the caller must check the result.
   */
  decode(source: Uint8Array, start: number, end: number): Uint8Array;
}

export const portableLz4: Lz4 = { compress, decode };

/** The block begins after the size, which the decoders do not need. */
export const sizeBytes = 4;
const matchBytesMin = 4;
const offsetMax = 0xffff;
/** The format requires that the last match begins 12 bytes before the end, and that the last 5 bytes are literals. */
const lastMatchBytes = 12;
const lastLiteralBytes = 5;
/** A length of this much in a token continues in further bytes. */
const continued = 15;
const hashBits = 13;
/** From this length on, the call of a built-in is cheaper than a loop. */
const longCopyBytes = 96;
/** A short copy moves this much at a time, and so may write beyond its end. */
const strideBytes = 8;

const output = new BlockBuffer();

function compress(source: Uint8Array): Uint8Array {
  const target = new Uint8Array(sizeBytes + source.length + Math.ceil(source.length / 255) + 16);
  new DataView(target.buffer).setUint32(0, source.length, true);
  const lastSeen = new Int32Array(1 << hashBits);
  let out = sizeBytes;
  let literalsAt = 0;
  for (let at = 1; at <= source.length - lastMatchBytes;) {
    const word = wordAt(source, at);
    const slot = Math.imul(word, 0x9e37_79b1) >>> (32 - hashBits);
    const offset = at - (lastSeen[slot] as number);
    lastSeen[slot] = at;
    if (offset > offsetMax || wordAt(source, at - offset) !== word) {
      // The steps grow in data that does not compress.
      at += 1 + ((at - literalsAt) >>> 6);
      continue;
    }
    let end = at + matchBytesMin;
    while (end < source.length - lastLiteralBytes && source[end] === source[end - offset]) end++;
    const extra = end - at - matchBytesMin;
    out = writeLiterals(source.subarray(literalsAt, at), Math.min(extra, continued), target, out);
    target[out++] = offset;
    target[out++] = offset >>> 8;
    out = writeLongLength(extra, target, out);
    at = end;
    literalsAt = end;
  }
  return target.subarray(0, writeLiterals(source.subarray(literalsAt), 0, target, out));
}

/** Writes a token and its literals; returns the offset after them. */
function writeLiterals(literals: Uint8Array, matchCode: number, target: Uint8Array, at: number): number {
  target[at] = (Math.min(literals.length, continued) << 4) | matchCode;
  const start = writeLongLength(literals.length, target, at + 1);
  target.set(literals, start);
  return start + literals.length;
}

/** Writes the part of a length that does not fit into the token. */
function writeLongLength(length: number, target: Uint8Array, start: number): number {
  let at = start;
  for (let left = length - continued; left >= 0; left -= 255) target[at++] = Math.min(left, 255);
  return at;
}

function decode(source: Uint8Array, start: number, end: number): Uint8Array {
  const target = output.take(end);
  return target.fill(0, decodeInto(source, target)).subarray(start);
}

/** Stops at the end of `target`, or at damage. Returns how many bytes it has decoded. */
function decodeInto(source: Uint8Array, target: Uint8Array): number {
  const from = new DataView(source.buffer, source.byteOffset, source.length);
  const to = new DataView(target.buffer, target.byteOffset, target.length);
  let out = 0;
  let at = sizeBytes;
  while (at < source.length && out < target.length) {
    const token = source[at++] as number;
    let literals = token >>> 4;
    for (let byte = literals === continued ? 255 : 0; byte === 255; literals += byte) byte = source[at++] ?? 0;
    if (at + literals > source.length) break;
    literals = Math.min(literals, target.length - out);
    const hasRoom = at + literals + strideBytes <= source.length && out + literals + strideBytes <= target.length;
    if (literals < longCopyBytes && hasRoom) copyWords(from, at, to, out, literals);
    else target.set(source.subarray(at, at + literals), out);
    at += literals;
    out += literals;

    const offset = (source[at] ?? 0) | ((source[at + 1] ?? 0) << 8);
    at += 2;
    let length = token & continued;
    for (let byte = length === continued ? 255 : 0; byte === 255; length += byte) byte = source[at++] ?? 0;
    const end = Math.min(out + length + matchBytesMin, target.length);
    if (offset === 0 || offset > out || at > source.length) break;
    // A match may overlap the bytes that it produces.
    if (length >= longCopyBytes && end - offset <= out) target.copyWithin(out, out - offset, end - offset);
    else if (offset >= 4 && end + strideBytes <= target.length) copyWords(to, out - offset, to, out, end - out);
    else for (let i = out; i < end; i++) target[i] = target[i - offset] as number;
    out = end;
  }
  return out;
}

function copyWords(from: DataView, at: number, to: DataView, out: number, length: number): void {
  for (let i = 0; i < length; i += strideBytes) {
    to.setInt32(out + i, from.getInt32(at + i, true), true);
    to.setInt32(out + i + 4, from.getInt32(at + i + 4, true), true);
  }
}

function wordAt(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}
