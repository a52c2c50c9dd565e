/** Sets of keys as ranges, as etcd's permissions are given. */

import type { KeyRange } from "@etcd-ts/ctl/transfer";
import { after, type ByteText, prefixEnd } from "./bytes.js";

export type { KeyRange };

export const allKeys: KeyRange = { start: "\0", end: "\0" };

/** Where a range ends, so that ends can be compared: undefined behind the last key. */
function limitOf({ start, end }: KeyRange): ByteText | undefined {
  if (end === "\0") return undefined;
  return end === "" ? after(start) : end;
}

function isBefore(limit: ByteText | undefined, other: ByteText | undefined): boolean {
  if (limit === undefined) return false;
  return other === undefined || limit < other;
}

/** What a range was most likely made from. */
export type RangeShape =
  | { readonly kind: "all" }
  | { readonly kind: "key"; readonly key: ByteText }
  | { readonly kind: "prefix"; readonly prefix: ByteText }
  | { readonly kind: "between"; readonly start: ByteText; readonly end: ByteText };

export function shapeOf({ start, end }: KeyRange): RangeShape {
  if (start === "\0" && end === "\0") return { kind: "all" };
  if (end === "" || end === after(start)) return { kind: "key", key: start };
  if (end === prefixEnd(start)) return { kind: "prefix", prefix: start };
  return { kind: "between", start, end };
}

/** The same keys in the fewest ranges, in order. */
export function mergeRanges(ranges: readonly KeyRange[]): readonly KeyRange[] {
  const merged: KeyRange[] = [];
  for (const range of [...ranges].sort((a, b) => (a.start < b.start ? -1 : a.start > b.start ? 1 : 0))) {
    const last = merged.at(-1);
    const lastLimit = last === undefined ? "" : limitOf(last);
    if (last === undefined || isBefore(lastLimit, range.start)) {
      merged.push(range);
    } else if (isBefore(lastLimit, limitOf(range))) {
      merged[merged.length - 1] = { start: last.start, end: limitOf(range) ?? "\0" };
    }
  }
  return merged;
}

/** What lies in one of `ranges` and in `range`. `ranges` are merged. */
export function intersect(ranges: readonly KeyRange[], range: KeyRange): readonly KeyRange[] {
  const common: KeyRange[] = [];
  for (const each of ranges) {
    const start = each.start > range.start ? each.start : range.start;
    const limit = isBefore(limitOf(each), limitOf(range)) ? limitOf(each) : limitOf(range);
    if (limit !== undefined && limit <= start) continue;
    common.push({ start, end: limit === after(start) ? "" : (limit ?? "\0") });
  }
  return common;
}

/** Whether all keys of `range` lie in `ranges`, which are merged. */
export function covers(ranges: readonly KeyRange[], range: KeyRange): boolean {
  return ranges.some((each) => each.start <= range.start && !isBefore(limitOf(each), limitOf(range)));
}
