import fc from "fast-check";
import { expect, test } from "vitest";
import { responseNotKept } from "./results.js";
import { sizeInEntry, writeIdOf, writeToEntry } from "./write-id.js";
import { recordSecondsMax, WriteRecords } from "./write-records.js";

const result = (size = 0) => ({ revision: 2, fields: new Uint8Array(size), refusal: undefined });
const id = (name: string, flow: number, positionIndex = 1) => ({
  ...{ name, user: "", fingerprint: 7, canonicalFingerprint: 0, digest: 9, flow },
  ...{ positionIndex, positionRevision: 1 },
});

test("a flood evicts its own records, and not those of a quiet client", () => {
  const records = new WriteRecords(100_000);
  for (let index = 1; index <= 20; index++) records.add(id(`quiet.${index}`, 1), index, result(), 0);
  for (let index = 21; index <= 10_000; index++) records.add(id(`flood.${index}`, 2), index, result(), 0);
  expect(records.bytes).toBeLessThanOrEqual(100_000);
  expect([records.get("quiet.1")?.index, records.forgottenIndex("quiet.1")]).toEqual([1, 0]);
  expect([records.get("flood.9000"), records.get("flood.10000")?.index]).toEqual([undefined, 10_000]);
  expect(records.forgottenIndex("flood.new")).toBeGreaterThan(9000);
});

test("a quiet client with one large response loses that response, and keeps its id", () => {
  const records = new WriteRecords(1_000_000);
  records.add(id("quiet", 1000, 0), 1, result(150_000), 0);
  for (let index = 2; index < 10_000; index++) records.add(id(`flood.${index}`, index % 100), index, result(), 0);
  expect(records.get("quiet")).toMatchObject({ index: 1, ...responseNotKept });
});

test("a flow loses its oldest large responses before any id or small response", () => {
  const records = new WriteRecords(100_000);
  const sizes = [100, 40_000, 40_000, 40_000];
  for (const [at, size] of sizes.entries()) expect(records.add(id(`a.${at}`, 1), at + 1, result(size), 0)).toBe(0);
  expect(sizes.map((_, at) => records.get(`a.${at}`)?.fields.length)).toEqual([100, 0, 40_000, 40_000]);
});

test("among clients of equal size the oldest goes first", () => {
  const records = new WriteRecords(100_000);
  for (let index = 1000; index < 3000; index++) records.add(id(`once${index}`, index), index, result(), 0);
  const kept = Array.from({ length: 2000 }, (_, i) => records.get(`once${1000 + i}`) !== undefined);
  expect(kept.indexOf(true)).toBe(kept.lastIndexOf(false) + 1);
  expect(kept.filter(Boolean).length).toBeGreaterThan(200);
});

test("a record is kept for its whole window, and then takes no memory", () => {
  const records = new WriteRecords(100_000);
  records.add(id("a.1", 1), 5, result(10), 500);
  records.expire(500 + recordSecondsMax * 1000);
  expect(records.get("a.1")).toBeDefined();
  records.expire(1500 + recordSecondsMax * 1000);
  expect([records.get("a.1"), records.bytes, records.forgottenIndex("a.2")]).toEqual([undefined, 0, 5]);
});

test("whatever is added, memory is bounded and no id with a position is forgotten unnoticed", () => {
  const write = fc.record({ client: fc.nat(5), key: fc.nat(60), flow: fc.nat(3), size: fc.nat(6000) });
  fc.assert(
    fc.property(fc.array(write, { maxLength: 200, size: "max" }), (writes) => {
      const records = new WriteRecords(5000);
      const indexes = new Map<string, number>();
      for (const [at, { client, key, flow, size }] of writes.entries()) {
        records.add(id(`${client}.${key}`, flow), at + 1, result(size % 4 === 0 ? size : 0), at);
        indexes.set(`${client}.${key}`, at + 1);
        expect(records.bytes).toBeLessThanOrEqual(5000);
      }
      for (const [name, index] of indexes) {
        const record = records.get(name);
        if (record === undefined) expect(records.forgottenIndex(name)).toBeGreaterThanOrEqual(index);
        else expect(record.index).toBe(index);
      }
      records.expire(Number.MAX_SAFE_INTEGER);
      expect(records.bytes).toBe(0);
    }),
  );
});

test("an id is read back from its entry, and bytes that only begin like one are no id", () => {
  const long = { ...id("k".repeat(255), 2 ** 32 - 1), user: "é".repeat(100) };
  const data = new Uint8Array(sizeInEntry(long) + 3);
  writeToEntry(long, data);
  expect(writeIdOf({ data })).toEqual({ ...long, timeMs: 0 });
  for (const length of [2, 4, 20]) expect(writeIdOf({ data: data.slice(0, length) })).toBeUndefined();
});
