/**
 * Finds what lies directly in a folder of the tree without reading all that is below it. Keys come in order, so once a
 * key shows that there is a folder, the next question begins behind everything in that folder: a million keys in ten
 * folders cost some ten questions.
 *
 *   a/b/1 a/b/2 … a/b/999999 a/c      →  asked from `a/`: a/b/ ; asked from `a/b0`: a/c
 */

import { after, type ByteText, prefixEnd } from "../basics/bytes.js";
import type { KeyRange } from "../basics/ranges.js";
import type { KeyValue, RangeQuery, RangeResult } from "../gateway/api.js";

export type Child =
  { readonly kind: "folder"; readonly prefix: ByteText } | { readonly kind: "key"; readonly entry: KeyValue };

export interface FolderPlace {
  /** What the names of all in it begin with, and are shown without. */
  readonly prefix: ByteText;
  readonly range: KeyRange;
  /** A byte, such as `/`; empty = no folders at all. */
  readonly separator: ByteText;
}

export interface Scanned {
  readonly children: readonly Child[];
  /** Where to go on; undefined at the folder's end. */
  readonly next: ByteText | undefined;
  /** Keys in the folder and all below it, from where this began. */
  readonly count: number;
  readonly revision: number;
}

export type Ask = (query: RangeQuery) => Promise<RangeResult>;

const limitFirst = 50;
const limitMax = 500;

/**
 * At least `wanted` more children, if there are so many. `onProgress` is told of those that are found, each time there
 * are more.
 */
export async function scanFolder(
  ask: Ask,
  place: FolderPlace,
  {
    from,
    wanted,
    revision,
  }: { readonly from: ByteText; readonly wanted: number; readonly revision?: number | undefined },
  onProgress: (children: readonly Child[]) => void = () => undefined,
): Promise<Scanned> {
  const children: Child[] = [];
  let next: ByteText | undefined = from;
  let limit = limitFirst;
  let first: RangeResult | undefined;
  while (next !== undefined && children.length < wanted) {
    const query: RangeQuery = { start: next, end: place.range.end, limit, keysOnly: true, revision };
    const response = await ask(query);
    first ??= response;
    const found = childrenIn(response.kvs, place);
    children.push(...found);
    next = nextStart(response, found.at(-1), place.range);
    // Of keys in folders all but the first were read in vain.
    limit = found.length * 2 > response.kvs.length ? Math.min(limit * 2, limitMax) : Math.max(1, found.length * 2);
    if (found.length > 0) onProgress(children);
  }
  return { children, next, count: first?.count ?? 0, revision: first?.revision ?? 0 };
}

function childrenIn(entries: readonly KeyValue[], place: FolderPlace): readonly Child[] {
  const children: Child[] = [];
  let inside: ByteText | undefined;
  for (const entry of entries) {
    if (inside !== undefined && entry.key.startsWith(inside)) continue;
    inside = folderOf(entry.key, place);
    children.push(inside === undefined ? { kind: "key", entry } : { kind: "folder", prefix: inside });
  }
  return children;
}

/**
 * The folder in `place` that a key lies in; undefined when it lies there itself. Separators at the beginning belong to
 * the name behind them: `/registry/pods` is in `/registry/`, not in a folder without a name.
 */
export function folderOf(
  key: ByteText,
  { prefix, separator }: Pick<FolderPlace, "prefix" | "separator">,
): ByteText | undefined {
  if (separator === "") return undefined;
  let nameStart = prefix.length;
  while (key.startsWith(separator, nameStart)) nameStart += separator.length;
  const nameEnd = key.indexOf(separator, nameStart);
  return nameEnd < 0 ? undefined : key.slice(0, nameEnd + separator.length);
}

function nextStart({ more, kvs }: RangeResult, last: Child | undefined, { end }: KeyRange): ByteText | undefined {
  const lastKey = kvs.at(-1)?.key;
  if (!more || lastKey === undefined || last === undefined) return undefined;
  if (last.kind === "key") return after(lastKey);
  const next = prefixEnd(last.prefix);
  // Nothing lies behind a folder whose end is the end of all.
  return next === "\0" || (end !== "\0" && next >= end) ? undefined : next;
}
