import { randomBytes } from "node:crypto";
import { bytesFromLatin1, crc32c, emptyBytes, latin1FromBytes } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { type PinnedDatabase, tableNames } from "../../../database.js";
import { nodeClock } from "../../../platform/clock.js";
import { nodeDigest } from "../../../platform/encoding/digest.js";
import { BufferedBackend } from "../../backend/buffered-backend.js";
import { LiveDatabase } from "../../backend/live-database.js";
import { TableDigest } from "../../checksums/table-digest.js";
import { openBlocks } from "../block-database.js";
import {
  type Change,
  commit,
  drawFrom,
  keyOf,
  leftOver,
  lookUp,
  open,
  rowsOf,
  Store,
  scrub,
  table,
} from "../testing/block-fixture.js";
import { blockLimits } from "../tree-builder.js";

test.each([1, 2])("reads, pins and digests agree with a sorted map (seed %i)", async (seed) => {
  const draw = drawFrom(seed);
  const store = new Store();
  let database = await open(store);
  const model = new Map<string, string>();
  const sorted = () => [...model].sort(([a], [b]) => (a < b ? -1 : 1));
  for (let round = 0; round < 70; round++) {
    const before = sorted();
    const pinned = database.pin();
    store.during = () => expect(rowsOf(database).join()).toBe(before.join());
    const deletes = [1, 5, 10][Math.floor(round / 20) % 3]!;
    const changes = Array.from({ length: draw(60) }, (): Change => {
      const noise = Array.from({ length: draw(3) * 20 }, () => String.fromCharCode(draw(256))).join("");
      return [
        keyOf(draw(200 + round)),
        draw(10) < deletes ? undefined : noise + "v".repeat(draw(9) === 0 ? 400 : draw(30)),
      ];
    });
    await commit(database, changes);
    for (const [key, value] of changes) value === undefined ? model.delete(key) : model.set(key, value);
    if (round % 10 === 0) database = await open(store);

    expect(rowsOf(pinned).join()).toBe(before.join());
    pinned.release();
    for (const [key] of changes) expect(lookUp(database, key)).toBe(model.get(key));
    const [lo, hi] = [keyOf(draw(150)), keyOf(100 + draw(250))];
    const inRange = sorted().filter(([key]) => key >= lo && key < hi);
    expect(rowsOf(database, lo, hi).join()).toBe(inRange.join());
    const digest = new TableDigest();
    for (const [key, value] of inRange)
      digest.add(crc32c(0, bytesFromLatin1(key)), crc32c(0, bytesFromLatin1(key + value)));
    expect(database.digest(table, bytesFromLatin1(lo), bytesFromLatin1(hi))).toEqual(digest);
    expect(database.size().dataBytes).toBe(sorted().reduce((sum, [k, v]) => sum + k.length + v.length + 16, 0));
  }
  await scrub(database);
  store.during = () => {};
  await commit(
    database,
    [...model.keys()].map((key) => [key]),
  );
  expect(store.tables[0]!.size).toBe(0);
});

test("no damaged, missing or misdirected block yields a wrong row, before or after it is rewritten", async () => {
  const draw = drawFrom(7);
  const intact = new Store();
  const rows = Array.from({ length: 100 }, (_, i) => [keyOf(i), `value ${i} `.repeat(i % 3 === 0 ? 1 : 4)] as const);
  await commit(await open(intact), rows);
  const ids = [...intact.tables[0]!.keys()];
  let found = 0;
  for (let fault = 0; fault < 200; fault++) {
    const store = new Store();
    store.tables = intact.tables.map((blocks) => new Map(blocks));
    const blocks = store.tables[0]!;
    const at = draw(ids.length);
    const bytes = blocks.get(ids[at]!)!.slice();
    bytes[draw(bytes.length)]! ^= 1 << draw(8);
    const other = blocks.get(ids[(at + 1) % ids.length]!)!;
    const damaged = [bytes, bytes, bytes.subarray(0, draw(bytes.length)), other, undefined][fault % 5];
    damaged === undefined ? blocks.delete(ids[at]!) : blocks.set(ids[at]!, damaged);
    const isDamage = (error: Error) => void expect(error.name).toBe("DatabaseDamagedError");
    const database = await open(store).catch(isDamage);
    if (database === undefined) continue;
    let reports = 0;
    database.onDamage = () => reports++;
    const failedReads = () =>
      rows.filter(([key, value]) => {
        try {
          expect(lookUp(database, key)).toBe(value);
          return false;
        } catch (error) {
          isDamage(error as Error);
          return true;
        }
      }).length;
    const failed = failedReads();
    expect(reports).toBe(failed);
    if (failed === 0) continue;
    found++;
    await expect(scrub(database)).rejects.toThrow("database file /data.mdb is damaged");
    await commit(
      database,
      rows.map(([key]) => [`${key}+`, ""]),
    ).catch(isDamage);
    expect(failedReads()).toBe(failed);
  }
  expect(found).toBeGreaterThan(170);
});

test("a leaf that is read in place yields no wrong row when it is damaged or cut short", async () => {
  const draw = drawFrom(3);
  const noise = () => Array.from({ length: 150 }, () => String.fromCharCode(draw(256))).join("");
  // Zeros, which a checksum that reads beyond the end would find there, too.
  const rows = Array.from({ length: 100 }, (_, i) => [keyOf(i), `${noise()}\0\0\0`] as const);
  const store = new Store();
  await commit(await open(store, blockLimits), rows);
  const [id, intact] = [...store.tables[0]!][0]!;
  const lastRowOf = async (leaf: Uint8Array) => {
    store.tables[0]!.set(id, leaf);
    return lookUp(await open(store, blockLimits), keyOf(99));
  };
  expect(await lastRowOf(intact)).toBe(rows[99]![1]);
  expect(await lastRowOf(intact.subarray(0, -2))).toBe(rows[99]![1]);
  await expect(lastRowOf(intact.subarray(0, -20))).rejects.toThrow("does not match its checksum");
  await expect(lastRowOf(intact.with(-20, intact.at(-20)! ^ 1))).rejects.toThrow("does not match its checksum");
});

test("a stale, damaged or missing root is found at opening", async () => {
  const store = new Store();
  const database = await open(store);
  await commit(database, [["a", "1"]]);
  const stale = store.tables[1]!;
  await commit(database, [["a", "2"]]);
  const flipped = store.tables[1]!.get("root")!.map((byte, i) => (i === 3 ? byte ^ 1 : byte));
  for (const root of [stale, new Map([["root", flipped]]), new Map()]) {
    store.tables[1] = root;
    await expect(open(store)).rejects.toThrow("is damaged");
    await expect(scrub(database)).rejects.toThrow("is damaged");
  }
});

test("opening, a digest and scattered deletions cost what they touch, and emptied blocks are merged", async () => {
  const store = new Store();
  const numbers = Array.from({ length: 20_000 }, (_, i) => i);
  await commit(
    await open(store, blockLimits),
    numbers.map((i) => [keyOf(i), `value ${i}`]),
  );
  const { size } = store.tables[0]!;
  store.reads = 0;
  const database = await open(store, blockLimits);
  expect(database.digest(table, emptyBytes, bytesFromLatin1(keyOf(12_345))).rows).toBe(12_345);
  expect(store.reads).toBeLessThan(8);
  const written = store.writtenBytes;
  await commit(database, [[keyOf(17)], [keyOf(9000)], [keyOf(19_000)]]);
  expect(store.writtenBytes - written).toBeLessThan(written / 30);
  await commit(
    database,
    numbers.filter((i) => i % 10 !== 0).map((i) => [keyOf(i)]),
  );
  expect(store.tables[0]!.size).toBeLessThan(size / 8);
});

/** An entry that deletes the row of the one before it, and writes 40 rows in slices. */
async function beginLargeEntry(store: Store) {
  const database = new LiveDatabase(await open(store));
  const onFailure = (error: Error) => expect.unreachable(error.message);
  const backend = new BufferedBackend({ clock: nodeClock, digest: nodeDigest, database, onFailure, commitBytes: 200 });
  backend.putRecord(2, 0, false, bytesFromLatin1("old"));
  backend.sealEntry(1, 1);
  await backend.flush();
  backend.putRecord(3, 0, false, bytesFromLatin1("sealed"));
  backend.sealEntry(2, 1);
  backend.deleteRecord(2, 0, false);
  for (let sub = 0; sub < 40; sub++) {
    backend.putRecord(4, sub, false, bytesFromLatin1(`value ${sub}`.repeat(5)));
    backend.get("meta", bytesFromLatin1("term"));
    backend.requestCommit();
    if (backend.spill()) await backend.whenRelieved();
  }
  await backend.flush();
  return { database, backend };
}

function recordsOf(database: Pick<PinnedDatabase, "scan">) {
  const mains: number[] = [];
  database.scan(tableNames.indexOf("key"), emptyBytes, undefined, (key) => mains.push(key[7]!) > 0);
  return mains;
}

const afterLargeEntry = [3, ...Array(40).fill(4)];

test("a large entry leaves the write buffer in parts, and is durable only as a whole", async () => {
  const store = new Store();
  const crashes: Store[] = [];
  store.during = () => void crashes.push(Object.assign(new Store(), { tables: store.tables }));
  const { database, backend } = await beginLargeEntry(store);
  expect(recordsOf(database).length).toBeGreaterThan(30);
  expect([backend.getRecord(2, 0), backend.getRecord(4, 0)?.length, backend.durableIndex]).toEqual([undefined, 35, 2]);
  const pinned = database.pin();
  expect(recordsOf(pinned)).toEqual([2, 3]);
  pinned.release();
  for (const crashed of crashes.slice(1)) {
    const reopened = await open(crashed);
    expect(recordsOf(reopened)).toEqual([2, 3]);
    // The next commits reuse the ids of the staged blocks.
    await commit(reopened, [["a", "b"]]);
    await scrub(reopened);
  }

  backend.sealEntry(3, 1);
  await backend.flush();
  const reopened = await open(store);
  expect(recordsOf(reopened)).toEqual(afterLargeEntry);
  expect(await leftOver(store)).toBe(0);
});

test("a defragmentation does not switch to its copy while an entry is staged", async () => {
  const { database, backend } = await beginLargeEntry(new Store());
  const copy = await open(new Store());
  let pauses = 0;
  const next = async () => {
    if (++pauses === 5) backend.sealEntry(3, 1);
    if (pauses >= 5) await backend.flush();
  };
  const switchOver = async () => expect(recordsOf(copy)).toEqual(afterLargeEntry);
  await database.moveTo(copy, { pace: { isOver: false, next }, checkpoint() {}, switchOver });
  expect(pauses).toBe(5);
});

test("random reads do not displace the branches", async () => {
  const store = new Store();
  const rows = Array.from({ length: 300 }, (_, number): Change => [keyOf(number), "v".repeat(20_000)]);
  await commit(await open(store), rows);
  const database = await openBlocks(store, { path: "/data.mdb", crc32c, cacheBytes: 2 << 20 });
  for (const [key] of rows) lookUp(database, key);
  store.reads = 0;
  for (const [key] of rows) lookUp(database, key);
  expect(store.reads).toBe(rows.length);
});

/** A database whose blocks are all on the disk. `blocked` counts the reads of those that were not fetched. */
async function coldDatabase(rows: number) {
  const store = new Store();
  await commit(
    await open(store),
    Array.from({ length: rows }, (_, number) => [keyOf(number), `value ${number}`] as const),
  );
  const disk = { fetched: new Set<string>(), blocked: 0, batches: [] as (() => void)[] };
  const prefetcher = {
    threads: 2,
    isCold: () => true,
    prefetch: async (_table, keys) => {
      await new Promise<void>((resolve) => disk.batches.push(resolve));
      for (const key of keys) disk.fetched.add(latin1FromBytes(key));
    },
  };
  const database = await open(Object.assign(store, { prefetcher }));
  const get = store.get.bind(store);
  store.get = (number, key, tables) => {
    if (!disk.fetched.has(latin1FromBytes(key))) disk.blocked++;
    return get(number, key, tables);
  };
  const fetch = (number: number, wanted = {}) =>
    database.fetch(table, bytesFromLatin1(keyOf(number)), { rows: 1, reader: { flow: "client" }, ...wanted });
  /** Lets the disk do one batch after the other until `fetched` has resolved. Returns how many that were. */
  const until = async (fetched: Promise<unknown> | undefined) => {
    let isDone = false;
    void fetched?.then(() => (isDone = true));
    for (let batches = 0; ; batches++) {
      await new Promise(setImmediate);
      if (isDone || fetched === undefined) return batches;
      expect(disk.batches.length).toBeLessThanOrEqual(2);
      disk.batches.shift()!();
    }
  };
  return { database, disk, fetch, until };
}

test("after a fetch, reading the rows does not wait for the disk", async () => {
  const { database, disk, fetch, until } = await coldDatabase(400);
  await until(fetch(123));
  expect(latin1FromBytes(database.get(table, bytesFromLatin1(keyOf(123)))!)).toBe("value 123");
  expect(fetch(123)).toBeUndefined();
  await until(fetch(207, { rows: 100 }));
  let rows = 0;
  database.scan(table, bytesFromLatin1(keyOf(207)), undefined, () => ++rows < 100);
  expect([rows, disk.blocked]).toEqual([100, 0]);
  database.get(table, bytesFromLatin1(keyOf(399)));
  expect(disk.blocked).toBeGreaterThan(0);
});

test("what was written since the opening needs no fetch", async () => {
  const { database, fetch } = await coldDatabase(400);
  await commit(database, [[keyOf(400), "new"]]);
  expect(fetch(400)).toBeUndefined();
});

test("apply's fetch overtakes the others, and closing ends all", async () => {
  const { database, fetch, until } = await coldDatabase(2000);
  // A digest caches the branches, and no leaf.
  for (let number = 0; number < 2000; number += 8) database.digest(table, bytesFromLatin1(keyOf(number)), undefined);
  const others = Promise.all(Array.from({ length: 240 }, (_, number) => fetch(8 * number)));
  await until(undefined);
  expect(await until(fetch(1990, { reader: { flow: undefined } }))).toBeLessThanOrEqual(3);
  expect(await until(Promise.all([others, database.close()]))).toBeLessThanOrEqual(2);
});

test.each([
  [15_000, 0],
  [13_500, 1],
])("deleting a value of %i bytes that does not compress rewrites %i others", async (bytes, others) => {
  const store = new Store();
  const database = await open(store, blockLimits);
  const rows = Array.from({ length: 40 }, (_, i): Change => [keyOf(i), randomBytes(bytes).toString("latin1")]);
  await commit(database, rows);
  store.writtenBytes = 0;
  await commit(database, [[keyOf(20)]]);
  expect(store.writtenBytes).toBeLessThan(others * bytes + 5000);
  expect(rowsOf(database)).toEqual(rows.toSpliced(20, 1));
});
