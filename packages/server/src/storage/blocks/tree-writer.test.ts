import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { type Change, commit, crashed, keyOf, leftOver, open, rowsOf, Store } from "./testing/block-fixture.js";
import { blockLimits } from "./tree-builder.js";

const rows = Array.from({ length: 300 }, (_, i): Change => [keyOf(i), randomBytes(10_000).toString("latin1")]);
const deletions = (remainder) => rows.filter((_, i) => i % 3 === remainder).map(([key]): Change => [key]);

test.each([
  { freeMiB: 100, writtenMin: 2_000_000, writtenMax: 2_100_000 },
  { freeMiB: 7, writtenMin: 400_000, writtenMax: 1 << 20 },
  { freeMiB: 4.5, writtenMin: 0, writtenMax: 10_000 },
])("deletions rewrite only the leaves that fit into $freeMiB MiB", async ({ freeMiB, writtenMin, writtenMax }) => {
  const store = Object.assign(new Store(), { diskFreeBytes: () => freeMiB * 2 ** 20 });
  const database = await open(store, blockLimits);
  await commit(database, rows);
  store.writtenBytes = 0;
  await commit(database, deletions(0));
  expect(store.writtenBytes).toBeGreaterThan(writtenMin);
  expect(store.writtenBytes).toBeLessThan(writtenMax);
  await commit(database, deletions(1));
  expect(rowsOf(await open(crashed(store), blockLimits))).toEqual(rows.filter((_, i) => i % 3 === 2));
  expect(await leftOver(store)).toBe(0);
  await commit(database, deletions(2));
  expect(store.tables[0].size).toBe(0);
});

test("a small leaf is merged with the next one that is rewritten, however many unchanged leaves lie before it", async () => {
  const store = new Store();
  const database = await open(store, blockLimits);
  const leaves = (...numbers) =>
    numbers.flatMap((leaf) => Array.from({ length: 128 }, (_, i) => keyOf(128 * leaf + i)));
  const remove = (keys) =>
    commit(
      database,
      keys.map((key) => [key]),
    );
  await commit(
    database,
    leaves(0, 1, 2, 3, 4, 5, 6).map((key) => [key, "v"]),
  );
  await remove(leaves(4).slice(8));
  expect(store.tables[0].size).toBe(8);
  await remove(leaves(5).slice(8));
  expect(store.tables[0].size).toBe(7);
  expect(rowsOf(database).length).toBe(5 * 128 + 16);
});
