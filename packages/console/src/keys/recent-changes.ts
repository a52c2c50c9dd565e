import type { KeyRange } from "../basics/ranges.js";
import type { Api, KeyValue } from "../gateway/api.js";

const shownMax = 12;

/** Without values, the last one first. */
export async function recentChanges(
  api: Api,
  ranges: readonly KeyRange[],
  at: number | undefined,
  signal: AbortSignal,
): Promise<readonly KeyValue[]> {
  const order = { sort_target: "MOD", sort_order: "DESCEND", limit: shownMax, keys_only: true };
  const found = ranges.map(async ({ start, end }) => {
    const request = { key: btoa(start), range_end: btoa(end), revision: at ?? 0, ...order };
    return (await api.rawRange(request, signal)).kvs;
  });
  const all = (await Promise.all(found)).flat();
  return all.sort((a, b) => b.modRevision - a.modRevision).slice(0, shownMax);
}
