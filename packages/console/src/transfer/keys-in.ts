import { after } from "../basics/bytes.js";
import type { KeyRange } from "../basics/ranges.js";
import type { Api, KeyValue } from "../gateway/api.js";

/** Values may be a megabyte each. */
const pageKeys = 100;

/** All pages are of one revision: `at`, or the current one when the first page is read. */
export async function* keysIn(
  api: Pick<Api, "range">,
  range: KeyRange,
  at: number | undefined,
  signal: AbortSignal,
): AsyncGenerator<KeyValue, undefined> {
  let [start, revision] = [range.start, at];
  for (;;) {
    const page = await api.range({ start, end: range.end, limit: pageKeys, revision }, signal);
    revision ??= page.revision;
    yield* page.kvs;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return undefined;
    start = after(last.key);
  }
}
