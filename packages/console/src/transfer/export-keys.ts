import { after } from "../basics/bytes.js";
import { mapConcurrently } from "../basics/concurrently.js";
import type { KeyRange } from "../basics/ranges.js";
import type { Api, KeyValue } from "../gateway/api.js";
import { fileEnd, fileHead, writeEntry } from "./key-file.js";

/** Values may be a megabyte each. */
const pageKeys = 100;

/** The keys of the ranges at one revision, with their leases. `onProgress` gets the number of keys read so far. */
export async function exportKeys(
  api: Api,
  ranges: readonly KeyRange[],
  at: number | undefined,
  signal: AbortSignal,
  onProgress: (count: number) => void,
): Promise<Blob> {
  const parts: string[] = [];
  const ttls = new Map<string, number | undefined>();
  const line = ({ key, value, lease: id }: KeyValue): string =>
    writeEntry({ key, value, lease: id === "0" ? undefined : { id, ttlSeconds: ttls.get(id) } });
  const left = [...ranges];
  let revision = at;
  let count = 0;
  for (let range = left.shift(); range !== undefined; range = left.shift()) {
    signal.throwIfAborted();
    const page = await api.range({ ...range, limit: pageKeys, revision }, signal);
    revision ??= page.revision;
    const leases = [...new Set(page.kvs.map(({ lease }) => lease))].filter((id) => id !== "0" && !ttls.has(id));
    // Only a leader knows TTLs. Without one the keys are still exported, with the ids of their leases.
    if (!api.isLeaderless) await mapConcurrently(leases, async (id) => ttls.set(id, await api.grantedTtl(id, signal)));
    if (page.kvs.length > 0) parts.push((count > 0 ? ",\n" : "") + page.kvs.map(line).join(",\n"));
    count += page.kvs.length;
    onProgress(count);
    const last = page.kvs.at(-1);
    if (page.more && last !== undefined) left.unshift({ start: after(last.key), end: range.end });
  }
  return new Blob([fileHead, ...parts, fileEnd], { type: "application/json" });
}
