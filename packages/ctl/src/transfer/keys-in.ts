import { after } from "./bytes.js";
import type { Cluster, KeyRange, KeyValue } from "./cluster.js";

/** Values may be a megabyte each. */
const pageKeys = 100;

/** All pages are of one revision: `at`, or the current one when the first page is read. */
export async function* keysIn(
  cluster: Pick<Cluster, "range">,
  range: KeyRange,
  at: number | undefined,
  signal: AbortSignal,
): AsyncGenerator<KeyValue, undefined> {
  let [start, revision] = [range.start, at];
  for (;;) {
    const page = await cluster.range({ start, end: range.end, limit: pageKeys, revision }, signal);
    revision ??= page.revision;
    yield* page.kvs;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return undefined;
    start = after(last.key);
  }
}
