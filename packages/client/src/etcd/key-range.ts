/** The keys that a list, a page or a count covers. Bounds only ever narrow the range of a prefix, so none can lead out of it. */

import { compareBytes, nextKey, prefixRangeEnd, zeroByte } from "@etcd-ts/api";
import { toBytes, type WireRange } from "../keys.js";

/** The keys from `start` on that are below `end`. Without `end`, it reaches to the last key. */
export interface KeyRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

/** A part of a keyspace, with keys named as in the keyspace. An empty string is no bound. */
interface Part {
  readonly prefix?: string | undefined;
  readonly startKey?: string | undefined;
  readonly endKey?: string | undefined;
}

export function rangeOf(keyspace: string, { prefix = "", startKey, endKey }: Part): KeyRange {
  const start = toBytes(keyspace + prefix);
  let range: KeyRange =
    start.length === 0 ? { start: zeroByte, end: undefined } : { start, end: prefixRangeEnd(start) };
  if (startKey) range = from(range, toBytes(keyspace + startKey));
  if (endKey) range = below(range, toBytes(keyspace + endKey));
  return range;
}

/** What is left of a range once a list has come to `key`. */
export function rangeAfter(range: KeyRange, key: Uint8Array, { reverse }: { readonly reverse: boolean }): KeyRange {
  return reverse ? below(range, key) : from(range, nextKey(key));
}

/** The range as requests carry it, or undefined if it is empty: the server gives an end of "" or "\0" another meaning. */
export function wireRangeOf({ start, end }: KeyRange): WireRange | undefined {
  return end !== undefined && compareBytes(start, end) >= 0 ? undefined : { key: start, rangeEnd: end ?? zeroByte };
}

function from(range: KeyRange, start: Uint8Array): KeyRange {
  return compareBytes(start, range.start) > 0 ? { ...range, start } : range;
}

function below(range: KeyRange, end: Uint8Array): KeyRange {
  return range.end === undefined || compareBytes(end, range.end) < 0 ? { ...range, end } : range;
}
