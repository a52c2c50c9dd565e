/**
 * Data that are followed by their own CRC-32C have the same checksum whatever they are, and many record formats store
 * them so. A row's checksum cannot tell two such values of one size apart.
 */

import { polynomial } from "./stored-rows.js";

/** The register of CRC-32C before any data, and after any data that are followed by their CRC. */
const [initial, residue] = [-1, 0xb798b438 | 0];
/** A record may have a header that its CRC does not cover. Other bytes match with a chance of 64 in 2^32 for each byte. */
const headerBytesMax = 64;
const crcBytes = 4;

/**
 * Whether some part of `bytes` is followed by its CRC-32C. A CRC is linear, so each register can be shifted back to the
 * first bit, and one pass compares every end with every beginning.
 */
export function embedsCrc(bytes: Uint8Array): boolean {
  const beginnings = new Map<number, number>();
  let [sum, weight, before, after] = [0, 1, initial, residue];
  for (let at = 0; at < bytes.length; at++) {
    if (at <= headerBytesMax) beginnings.set(sum ^ before, at);
    for (let bit = 1; bit < 0x100; bit <<= 1) {
      if ((bytes[at] as number) & bit) sum ^= weight;
      weight = shiftedBack(weight);
      before = shiftedBack(before);
      after = shiftedBack(after);
    }
    // Four zeros are the CRC of no data.
    if ((beginnings.get(sum ^ after) ?? at) <= at - crcBytes) return true;
  }
  return false;
}

function shiftedBack(register: number): number {
  return register < 0 ? ((register ^ polynomial) << 1) | 1 : register << 1;
}
