/** Which blocks the readers of the whole database read, and whether those were fetched first. */

import { randomBytes } from "node:crypto";
import { latin1FromBytes } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { tableNames } from "../../database.js";
import { nodeClock as clock } from "../../platform/clock.js";
import { nodeDigest as digest } from "../../platform/encoding/digest.js";
import { Slices } from "../../scheduler/slices.js";
import { LiveDatabase } from "../backend/live-database.js";
import { commit, crashed, drawFrom, keyOf, open, Store } from "../blocks/testing/block-fixture.js";
import { blockLimits } from "../blocks/tree-builder.js";
import { hashDatabase } from "./database-hash.js";
import { DatabaseImage } from "./database-image.js";
import { PinnedRows } from "./pinned-rows.js";
import { leafStreamType, writeRowStream } from "./row-stream.js";

const keyTable = tableNames.indexOf("key");
const { signal } = new AbortController();
const pause = () => new Promise(setImmediate);
const imageOf = (database) => DatabaseImage.open(clock, database.pin(), signal);

async function drain(pieces, taken = { bytes: 0 }) {
  for await (const piece of pieces) taken.bytes += piece.length;
}

const largeRows = new Store();
await commit(
  await open(largeRows, blockLimits),
  Array.from({ length: 400 }, (_, i) => [keyOf(i), randomBytes(15_000).toString("latin1")]),
  keyTable,
);

/** A database of 400 leaves that are not in memory. */
async function cold() {
  const store = crashed(largeRows);
  const fetched = new Set();
  const counts = { blockingReads: 0 };
  const prefetch = async (_table, keys) => {
    for (let left = 5; left > 0; left--) await pause();
    for (const key of keys) fetched.add(latin1FromBytes(key));
  };
  store.prefetcher = { threads: 3, isCold: () => true, prefetch };
  store.get = (table, key, tables) => {
    if (!fetched.has(latin1FromBytes(key))) counts.blockingReads++;
    return Store.prototype.get.call(store, table, key, tables);
  };
  return { store, fetched, counts, live: new LiveDatabase(await open(store, blockLimits)) };
}

test.each([
  ["an image", async (live) => drain((await imageOf(live)).pieces())],
  ["a hash", (live) => hashDatabase({ clock, digest }, live.pin(), signal)],
  [
    "a leaf stream",
    (live) =>
      drain(
        writeRowStream(
          { digest },
          new PinnedRows(live.pin()),
          { slices: new Slices(clock), check() {} },
          leafStreamType,
        ),
      ),
  ],
  [
    "a defragmentation",
    async (live) =>
      live.moveTo(await open(new Store(), blockLimits), {
        pace: new Slices(clock),
        checkpoint() {},
        switchOver: pause,
      }),
  ],
])("%s of a cold database blocks the event loop for its first chunk at most", async (_, read) => {
  const { live, store, counts } = await cold();
  await read(live);
  expect(store.reads).toBeGreaterThan(400);
  expect(counts.blockingReads).toBeLessThan(25);
});

test("an image of large values is laid out from the branches alone", async () => {
  const { live, store, fetched } = await cold();
  (await imageOf(live)).close();
  expect(store.reads + fetched.size).toBeLessThan(20);
});

test("an image whose last value is damaged fails before its end", async () => {
  const store = crashed(largeRows);
  const [id, leaf] = [...store.tables[0]].findLast(([, bytes]) => bytes.length > 15_000);
  store.tables[0].set(id, leaf.with(-1, leaf.at(-1) ^ 1));
  const image = await imageOf(await open(store));
  const taken = { bytes: 0 };
  await expect(drain(image.pieces(), taken)).rejects.toThrow("is damaged");
  expect(taken.bytes).toBeLessThan(image.sizeBytes - 15_000);
});

test.each([5, 3000])("the sizes are those of the rows, while up to %i keys come and go", async (keys) => {
  const draw = drawFrom(keys);
  const database = await open(new Store());
  const change = () => [String(draw(keys)), draw(3) === 0 ? undefined : "v".repeat(draw(2) === 0 ? 400 : draw(30))];
  for (let round = 0; round < (keys > 5 ? 8 : 200); round++) {
    await commit(database, Array.from({ length: keys / 5 }, change), keyTable);
    const rows = new PinnedRows(database.pin());
    const [sizes, expected] = [rows.visitSizes, rows.visit].map((visit) => {
      const seen = [];
      Array.from(visit.call(rows, "key", (key, { length }) => seen.push(`${latin1FromBytes(key)} ${length}`)));
      return seen;
    });
    expect(sizes).toEqual(expected);
  }
});
