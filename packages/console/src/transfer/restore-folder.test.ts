import fc from "fast-check";
import { expect, test } from "vitest";
import type { KeyValue, RangeQuery } from "../gateway/api.js";
import { planRestore, writeRestore } from "./restore-folder.js";

const { signal } = new AbortController();
const range = { kind: "range", range: { start: "\0", end: "\0" } };
const entry = (key: string, value: string, lease = "0"): KeyValue => ({
  key,
  value,
  lease,
  createRevision: 1,
  modRevision: 5,
  version: 1,
});

/** The present is at revision 9, and the past at revision 2. */
function cluster(past: readonly KeyValue[], present: readonly KeyValue[]) {
  return {
    range: async ({ start, limit = 0, revision = 9 }: RangeQuery) => {
      const all = (revision === 2 ? past : present)
        .filter(({ key }) => key >= start)
        .sort((a, b) => (a.key < b.key ? -1 : 1));
      return { kvs: all.slice(0, limit), more: all.length > limit, count: all.length, revision: 9 };
    },
  };
}

test("writing the plan turns any present into the past, across pages and with --max-txn-ops=64", async () => {
  const keys = fc.dictionary(
    fc.nat(400).map((number) => `k${number}`),
    fc.constantFrom("", "a", "\0\xff"),
    { maxKeys: 300, size: "max" },
  );
  const entries = (object: Record<string, string>) => Object.entries(object).map(([key, value]) => entry(key, value));
  const property = fc.asyncProperty(keys, keys, async (past, present) => {
    const plan = await planRestore(cluster(entries(past), entries(present)), range, 2, signal);
    const stored = new Map(Object.entries(present));
    const putAll = async (batch: readonly { key: string; value: string | undefined; modRevision: number }[]) => {
      if (batch.length > 64) throw new Error("too many operations in txn request");
      if (batch.some(({ key, modRevision }) => modRevision !== (stored.has(key) ? 5 : 0))) return false;
      for (const { key, value } of batch) value === undefined ? stored.delete(key) : stored.set(key, value);
      return true;
    };
    expect(await writeRestore({ putAll }, plan?.changes ?? [], signal)).toBe(true);
    expect(stored).toEqual(new Map(Object.entries(past)));
  });
  await fc.assert(property, { seed: 1, numRuns: 20 });
});

test("keys with a lease, then or now, are left alone", async () => {
  const api = cluster([entry("lock/1", "", "1")], [entry("lock/2", "", "2")]);
  expect(await planRestore(api, range, 2, signal)).toEqual({ changes: [], leasedCount: 2 });
});
