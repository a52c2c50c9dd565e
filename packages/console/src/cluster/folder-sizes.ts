/** Which folders take the space: reads all keys with their values, page after page, and adds them up. */

import { after, type ByteText } from "../basics/bytes.js";
import type { KeyRange } from "../basics/ranges.js";
import type { RangeQuery, RangeResult } from "../gateway/api.js";
import { folderOf } from "../keys/folder-scan.js";

export interface FolderSize {
  /** Empty for keys that lie in none. */
  readonly prefix: ByteText;
  readonly keys: number;
  /** Keys and values as they are now, without old revisions. */
  readonly bytes: number;
}

export interface FolderSizes {
  /** The largest first. */
  readonly folders: readonly FolderSize[];
  readonly read: number;
  readonly total: number;
  readonly isDone: boolean;
}

/** Values may be a megabyte each. */
const pageKeys = 200;
/** Where each key has a folder of its own, the folders above stand for those that come later. */
const foldersMax = 5000;

export async function measureFolders(
  ask: (query: RangeQuery) => Promise<RangeResult>,
  { ranges, separator }: { readonly ranges: readonly KeyRange[]; readonly separator: ByteText },
  signal: AbortSignal,
  report: (sizes: FolderSizes) => void,
): Promise<void> {
  const sizes = new Map<ByteText, { keys: number; bytes: number }>();
  const left = [...ranges];
  let revision: number | undefined;
  let read = 0;
  let total = 0;
  for (let range = left.shift(); range !== undefined && !signal.aborted; range = left.shift()) {
    const { kvs, more, count, revision: now } = await ask({ ...range, limit: pageKeys, revision });
    revision ??= now;
    total = Math.max(total, read + count);
    read += kvs.length;
    for (const { key, value } of kvs) {
      const above = folderOf(key, { prefix: "", separator }) ?? "";
      const folder = folderOf(key, { prefix: above, separator }) ?? above;
      const place = sizes.has(folder) || sizes.size < foldersMax ? folder : above;
      const size = sizes.get(place) ?? { keys: 0, bytes: 0 };
      size.keys++;
      size.bytes += key.length + value.length;
      sizes.set(place, size);
    }
    const last = kvs.at(-1);
    if (more && last !== undefined) left.unshift({ start: after(last.key), end: range.end });
    const folders = [...sizes].map(([prefix, size]) => ({ prefix, ...size })).sort((a, b) => b.bytes - a.bytes);
    if (!signal.aborted) report({ folders, read, total, isDone: left.length === 0 });
  }
}
