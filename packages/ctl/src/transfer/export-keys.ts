import { after } from "./bytes.js";
import type { Cluster, KeyRange, KeyValue } from "./cluster.js";
import { mapConcurrently } from "./concurrently.js";
import { fileEnd, fileHead, writeEntry } from "./key-file.js";

/** Values may be a megabyte each. */
const pageKeys = 100;

/**
 * Yields the text of a file with the keys of the ranges at one revision, and their leases. A file that was cut short is
 * not valid JSON. `onProgress` gets the number of keys read so far, and that number plus the rest of the current range.
 */
export async function* exportKeys(
  cluster: Cluster,
  ranges: readonly KeyRange[],
  at: number | undefined,
  signal: AbortSignal,
  onProgress: (count: number, total: number) => void,
): AsyncGenerator<string, void> {
  const ttls = new Map<string, number | undefined>();
  const line = ({ key, value, lease: id }: KeyValue): string =>
    writeEntry({ key, value, lease: id === "0" ? undefined : { id, ttlSeconds: ttls.get(id) } });
  const left = [...ranges];
  let revision = at;
  let count = 0;
  for (let range = left.shift(); range !== undefined; range = left.shift()) {
    signal.throwIfAborted();
    const page = await cluster.range({ ...range, limit: pageKeys, revision }, signal);
    revision ??= page.revision;
    const leases = [...new Set(page.kvs.map(({ lease }) => lease))].filter((id) => id !== "0" && !ttls.has(id));
    // Only a leader knows TTLs. Without one the keys are still exported, with the ids of their leases.
    if (!cluster.isLeaderless)
      await mapConcurrently(leases, async (id) => ttls.set(id, await cluster.grantedTtl(id, signal)));
    if (page.kvs.length > 0) yield (count > 0 ? ",\n" : fileHead) + page.kvs.map(line).join(",\n");
    onProgress(count + page.kvs.length, count + page.count);
    count += page.kvs.length;
    const last = page.kvs.at(-1);
    if (page.more && last !== undefined) left.unshift({ start: after(last.key), end: range.end });
  }
  yield (count > 0 ? "" : fileHead) + fileEnd;
}
