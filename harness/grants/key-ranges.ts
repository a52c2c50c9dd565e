/**
 * Few keys, whose names and values are recognised in the bytes of any answer, and ranges that begin and end at, just
 * behind and between them. What a range holds is said here by etcd's documentation alone, so that the product's own
 * rule is judged and not repeated.
 */

import { bytesFromLatin1 } from "@etcd-ts/api";
import type { SeededRandom } from "../fuzz/random-messages.js";

/** `rangeEnd` as on the wire: "" = the key alone, "\0" = every key from `key` on. */
export interface KeyRange {
  readonly key: string;
  readonly rangeEnd: string;
}

const letters = ["a", "b", "c", "d"];
export const allKeys: readonly string[] = letters.flatMap((first) => letters.map((second) => `k${first}${second};`));
const borders = [...allKeys, ...allKeys.map((key) => `${key}\0`), ...letters.map((letter) => `k${letter}`), "k", "l"];

export function holds({ key, rangeEnd }: KeyRange, candidate: string): boolean {
  if (rangeEnd === "") return candidate === key;
  return key <= candidate && (rangeEnd === "\0" || candidate < rangeEnd);
}

/** Empty, reversed and open ones too. */
export function randomRange(random: SeededRandom): KeyRange {
  if (random.chance(20)) return { key: "\0", rangeEnd: "\0" };
  if (random.chance(2)) return { key: random.pick(allKeys), rangeEnd: "" };
  const key = random.chance(50) ? "" : random.pick(borders);
  return { key, rangeEnd: random.chance(6) ? "\0" : random.pick(borders) };
}

/** As role permissions may have it: it holds something. */
export function randomGrant(random: SeededRandom): KeyRange {
  for (;;) {
    const range = randomRange(random);
    const { key, rangeEnd } = range;
    if (key !== "" && (rangeEnd === "" || rangeEnd === "\0" || key < rangeEnd)) return range;
  }
}

export function wireRange({ key, rangeEnd }: KeyRange): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
  return { key: bytesFromLatin1(key), rangeEnd: bytesFromLatin1(rangeEnd) };
}

/** The keys whose names, or values, are in these bytes. */
export function keysShown(bytes: Uint8Array): ReadonlySet<string> {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
  return new Set(text.match(/k[a-d]{2};/g));
}
