/** Sorted and filtered ranges that are longer than what a selection holds at once. */

import { createRangeRequest, decodeRangeResponse } from "@etcd-ts/api/etcdserverpb";
import { expect, test, vi } from "vitest";
import { bytes, StoreFixture, text, whole } from "../testing/store-fixture.js";
import { KeyIndex } from "./key-index.js";

const keyOf = (number) => `k${String(number).padStart(4, "0")}`;
const request = (more) => createRangeRequest({ key: bytes("k"), rangeEnd: bytes("l"), ...more });

/** Many keys have equal values, versions or revisions, and some are deleted. */
const store = new StoreFixture({ indexChunkKeys: 16, ringSizeBytes: 4096, ringBufferBytes: 1024 });
for (const key of ["j", "l"]) store.put(key, "outside");
for (let at = 0; at < 1200; at += 3) {
  const put = (n) => ({
    key: bytes(keyOf((n * 7919) % 700)),
    value: bytes("prefix\xff\0".slice(0, n % 9) + "ab\x80".slice(n % 4)),
  });
  store.txn({ success: [at, at + 1, at + 2].map((n) => ({ request: { kind: "requestPut", value: put(n) } })) });
  if (at % 30 === 0) store.deleteRange(keyOf(at / 2));
}

const fields = [
  (kv) => text(kv.key),
  (kv) => kv.version,
  (kv) => kv.createRevision,
  (kv) => kv.modRevision,
  (kv) => text(kv.value),
];

test.each([0, 1, 2, 3, 4])("target %i gives the start of a stable sort of all keys", (sortTarget) => {
  for (const bounds of [{}, { revision: 300, key: bytes(keyOf(33)), rangeEnd: bytes(keyOf(650)) }]) {
    const all = store.range("k", "l", bounds).kvs;
    for (const [sortOrder, sign] of [
      [1, 1],
      [2, -1],
    ]) {
      const field = fields[sortTarget];
      const sorted = all.toSorted((a, b) => sign * (field(a) < field(b) ? -1 : field(a) > field(b) ? 1 : 0));
      for (const [limit, minModRevision] of [
        [1, 0],
        [10, 150],
        [200, 0],
        [all.length, 0],
        [0, 150],
      ]) {
        const passed = sorted.filter((kv) => kv.modRevision >= minModRevision);
        const expected = passed.slice(0, limit || undefined);
        const { kvs, count, more } = store.range("k", "l", { ...bounds, sortTarget, sortOrder, limit, minModRevision });
        const show = (list) => list.map((kv) => fields.map((of) => of(kv))).join("\n");
        expect([show(kvs), count, more]).toEqual([show(expected), all.length, passed.length > expected.length]);
      }
    }
  }
});

test.each([{ sortOrder: 2 }, { minModRevision: 1 }])("a page in key order visits only its own keys: %o", (more) => {
  const dense = new StoreFixture({ indexChunkKeys: 16 });
  for (let at = 0; at < 700; at++) dense.put(keyOf(at), "");
  const visits = vi.spyOn(KeyIndex.prototype, "locate");
  expect(dense.mvcc.range(request({ limit: 5, ...more }))).toMatchObject({ kvCount: 5, count: 700, more: true });
  expect(visits).toHaveBeenCalledTimes(6);
  visits.mockRestore();
});

test.each([1, 2])("order %i by value holds few values, in buffers that it gives back", (sortOrder) => {
  const large = new StoreFixture();
  const valueFor = (at) => keyOf(at).repeat(2000);
  for (let at = 0; at < 800; at++) large.put(keyOf(at), valueFor(at));
  const taken = vi.spyOn(large.mvcc.pieces, "take");
  const read = large.mvcc.startRange(request({ sortTarget: 4, sortOrder, limit: 3 }));
  let keptBytesMax = 0;
  let result;
  for (; result === undefined; result = read.step(50)) keptBytesMax = Math.max(keptBytesMax, read.keptBytes);
  const values = decodeRangeResponse(whole(result.kvs)).kvs.map((kv) => text(kv.value));
  expect(values).toEqual((sortOrder === 1 ? [0, 1, 2] : [799, 798, 797]).map(valueFor));
  expect(keptBytesMax).toBeLessThan(1_500_000);
  expect(new Set(taken.mock.results.map(({ value }) => value.buffer)).size).toBe(2);
  // In ascending order, no value after the first cut is copied.
  if (sortOrder === 1) expect(taken).toHaveBeenCalledTimes(2);
});

test("a late key takes the last place, and a late equal one does not", () => {
  const late = new StoreFixture();
  for (let at = 0; at < 300; at++) late.put(keyOf(at), { 0: "a", 1: "b", 2: "d", 298: "c", 299: "c" }[at] ?? "z");
  expect(late.keys("k", "l", { sortTarget: 4, sortOrder: 1, limit: 3 })).toBe("k0000,k0001,k0298 count 300 more");
});
