/** Keys, values and ranges as users write them. Source: etcd client/v3/op.go. */

import { emptyBytes, prefixRangeEnd, zeroByte } from "@etcd-ts/api";
import { check, is } from "./options.js";

/** Text is sent as UTF-8. Bytes must not change until the call has ended: a retry sends them again. */
export type Bytes = string | Uint8Array;

const encoder = new TextEncoder();
// By default a leading U+FEFF would be dropped, and a key or value would not read back as it was written.
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Text as UTF-8; bytes as they are, a Buffer as a plain view of them. Throws TypeError for anything else. */
export function toBytes(given: Bytes): Uint8Array {
  if (typeof given === "string") return encoder.encode(given);
  const bytes = check("a key or value", given, is.bytes);
  // A Buffer is a Uint8Array whose `slice` does not copy, so no Buffer may get past this function.
  const { buffer, byteOffset, length } = bytes;
  return Buffer.isBuffer(bytes) ? new Uint8Array(buffer, byteOffset, length) : bytes;
}

/** Decodes bytes as UTF-8 text; invalid bytes become U+FFFD. */
export function toText(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Extends a key to a range of keys. At most one field may be set. */
export interface RangeOptions {
  /** All keys that start with the key; with the empty key, all keys. */
  readonly prefix?: boolean | undefined;
  /** All keys from the key on. */
  readonly fromKey?: boolean | undefined;
  /** All keys from the key on that are below this one. */
  readonly rangeEnd?: Bytes | undefined;
}

export interface WireRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** The range as requests carry it. Throws RangeError when more than one of the options is given. */
export function wireRange(key: Bytes, { prefix, fromKey, rangeEnd }: RangeOptions = {}): WireRange {
  const bytes = toBytes(key);
  if (Number(prefix === true) + Number(fromKey === true) + Number(rangeEnd !== undefined) > 1) {
    throw new RangeError("at most one of prefix, fromKey and rangeEnd may be given");
  }
  if (prefix === true) {
    if (bytes.length === 0) return { key: zeroByte, rangeEnd: zeroByte };
    return { key: bytes, rangeEnd: prefixRangeEnd(bytes) };
  }
  if (fromKey === true) return { key: bytes.length === 0 ? zeroByte : bytes, rangeEnd: zeroByte };
  return { key: bytes, rangeEnd: rangeEnd === undefined ? emptyBytes : toBytes(rangeEnd) };
}
