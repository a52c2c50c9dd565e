/** Exports of earlier releases that the project itself does not use. They stay so that programs keep working. */

import { compareBytes } from "./bytes.js";
import type { JsonCodec } from "./json.js";
import { jsonDepthMax, parseJson } from "./json-parser.js";
import { JsonReader } from "./json-reader.js";
import { isSingleKey, nextKey } from "./key-range.js";
import { encodeUtf8 } from "./utf8.js";

/**
 * The message that a JSON text stands for; an empty text is an empty message. Throws JsonError.
 *
 * @deprecated Use `JsonReader`.
 */
export function fromJson<M extends object>(codec: JsonCodec<M>, text: string, depthMax: number = jsonDepthMax): M {
  // Only the parser enforces `depthMax`.
  parseJson(text, depthMax);
  const reader = new JsonReader(codec.typeName, encodeUtf8(text));
  while (!reader.step());
  return codec.decode(reader.message());
}

/**
 * Keys k with lo ≤ k < hi. `hi` undefined: no upper bound.
 *
 * @deprecated Use `Latin1Range`.
 */
export interface KeyRange {
  readonly lo: Uint8Array;
  readonly hi: Uint8Array | undefined;
}

/** @deprecated Use `latin1Range`, whose `hi` is undefined for a range_end that means every key from `key` on. */
export function isFromKey(rangeEnd: Uint8Array): boolean {
  return rangeEnd.length === 1 && rangeEnd[0] === 0;
}

/** @deprecated Use `latin1Range`. */
export function keyRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  if (isSingleKey(rangeEnd)) return { lo: key, hi: nextKey(key) };
  return { lo: key, hi: isFromKey(rangeEnd) ? undefined : rangeEnd };
}

/** @deprecated Compare the bounds of a `Latin1Range` as strings. */
export function isEmptyRange({ lo, hi }: KeyRange): boolean {
  return hi !== undefined && compareBytes(lo, hi) >= 0;
}

/** @deprecated Compare the key with the bounds of a `Latin1Range` as strings. */
export function rangeContains({ lo, hi }: KeyRange, key: Uint8Array): boolean {
  return compareBytes(lo, key) <= 0 && (hi === undefined || compareBytes(key, hi) < 0);
}
