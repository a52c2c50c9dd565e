/** Encodes the keys of a lease from their strings. An array of bytes for each key would cost several times as much. */

import { sizeLengthPrefixed, writeLatin1, writeNumber } from "@etcd-ts/api";

/** The tag of LeaseTimeToLiveResponse.keys. */
const keysTag = 0x2a;

/** A LeaseTimeToLiveResponse with these keys (latin1 strings) and nothing else. */
export function encodeAttachedKeys(keys: readonly string[]): Uint8Array {
  let size = 0;
  for (const key of keys) size += 1 + sizeLengthPrefixed(key.length);
  const bytes = new Uint8Array(size);
  let at = 0;
  for (const key of keys) {
    bytes[at] = keysTag;
    at = writeLatin1(bytes, writeNumber(bytes, at + 1, key.length), key);
  }
  return bytes;
}
