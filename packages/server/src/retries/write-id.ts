/** The id of a client's write in its log entry. It comes first, so that an entry without one is told by its first byte. */

import {
  decodeWriteId,
  encodeWriteId,
  sizeLengthPrefixed,
  sizeWriteId,
  type WriteId,
  writeVarint32,
} from "@etcd-ts/api";

/** Field 20,000 with a length. The requests of etcd have numbers below 10,000. */
const tag = [0x82, 0xe2, 0x09] as const;

/** Returns the bytes that the id adds to an entry. */
export function sizeInEntry(id: WriteId): number {
  return tag.length + sizeLengthPrefixed(sizeWriteId(id));
}

/** Writes `sizeInEntry(id)` bytes at the start of an entry's data. */
export function writeToEntry(id: WriteId, data: Uint8Array): void {
  data.set(tag);
  encodeWriteId(id, data, writeVarint32(data, tag.length, sizeWriteId(id)));
}

export function hasWriteId({ data }: { readonly data: Uint8Array | undefined }): boolean {
  return data !== undefined && data[0] === tag[0] && data[1] === tag[1] && data[2] === tag[2];
}

/** Returns undefined for an entry without an id, and for an id that cannot be read: apply does not depend on it. */
export function writeIdOf(entry: { readonly data: Uint8Array | undefined }): WriteId | undefined {
  if (!hasWriteId(entry)) return undefined;
  const data = entry.data as Uint8Array;
  let start = tag.length;
  let length = 0;
  for (let factor = 1, byte = 0x80; byte >= 0x80; factor *= 0x80) {
    byte = data[start++] ?? 0;
    length += (byte & 0x7f) * factor;
  }
  try {
    return decodeWriteId(data, start, start + length);
  } catch {
    return undefined;
  }
}

/** FNV-1a of the first `length` characters. */
export function hashText(text: string, length: number = text.length): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash >>> 0;
}
