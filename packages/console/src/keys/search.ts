/**
 * Looks for a text in keys or values, page after page: etcd has no index for that. One question at a time, so that a
 * member with a million keys has time for others in between.
 */

import { after, type ByteText, decodeText } from "../basics/bytes.js";
import type { KeyRange } from "../basics/ranges.js";
import { textPattern } from "../basics/text-pattern.js";
import type { RangeQuery, RangeResult } from "../gateway/api.js";
import { joinLines } from "../values/preview.js";
import { hasControls } from "../values/value-kind.js";

export type SearchTarget = "key" | "value";

/** Not the whole value: hundreds of them may have a megabyte each. */
export interface Found {
  readonly key: ByteText;
  /** Of the value, what is around the text that was looked for, on one line; empty when keys were searched. */
  readonly excerpt: string;
}

export interface SearchState {
  readonly found: readonly Found[];
  readonly searched: number;
  readonly total: number;
  /** `full`: as many were found as anybody reads. */
  readonly state: "running" | "done" | "full";
}

export interface SearchQuery {
  readonly needle: ByteText;
  readonly target: SearchTarget;
  /** In order. */
  readonly ranges: readonly KeyRange[];
  readonly revision: number | undefined;
}

export const foundMax = 500;
/** Keys to a question; values may be a megabyte each. */
const pageKeys: Readonly<Record<SearchTarget, number>> = { key: 2000, value: 100 };

export async function search(
  ask: (query: RangeQuery) => Promise<RangeResult>,
  { needle, target, ranges, revision }: SearchQuery,
  signal: AbortSignal,
  report: (state: SearchState) => void,
): Promise<void> {
  const wanted = textPattern(needle);
  const found: Found[] = [];
  const left = [...ranges];
  let searched = 0;
  let total = 0;
  // All pages are of one revision: a key that is renamed meanwhile is neither missed nor found twice.
  let pinned = revision;
  for (let range = left.shift(); range !== undefined && !signal.aborted; range = left.shift()) {
    const query = { ...range, limit: pageKeys[target], keysOnly: target === "key", revision: pinned };
    const { kvs, more, count, revision: now } = await ask(query);
    pinned ??= now;
    total = Math.max(total, searched + count);
    searched += kvs.length;
    for (const { key, value } of kvs) {
      const at = (target === "key" ? key : value).search(wanted);
      if (at >= 0) found.push({ key, excerpt: target === "key" ? "" : excerptOf(value, at) });
    }
    const last = kvs.at(-1);
    if (more && last !== undefined) left.unshift({ start: after(last.key), end: range.end });
    const state = found.length >= foundMax ? "full" : left.length > 0 ? "running" : "done";
    if (!signal.aborted) report({ found: found.slice(0, foundMax), searched, total, state });
    if (state === "full") return;
  }
}

const excerptBefore = 16;
const excerptBytes = 160;

/** What is around a place in a value; empty when that is no text. */
export function excerptOf(value: ByteText, at: number): string {
  const start = Math.max(0, at - excerptBefore);
  // Characters that were cut in two are left out.
  const whole = value
    .slice(start, start + excerptBytes)
    .replace(/^[\x80-\xbf]{1,3}/, "")
    .replace(/[\xc0-\xff][\x80-\xbf]{0,2}$/, "");
  const text = joinLines(decodeText(whole) ?? "").trim();
  return hasControls(text) ? "" : `${start > 0 ? "…" : ""}${text}`;
}
