/** Whole leaves on their way to a peer, and to the copy of a defragmentation. */

import { bytesFromLatin1, crc32c, emptyBytes, latin1FromBytes } from "@etcd-ts/api";
import { RestoringIndex } from "@etcd-ts/store";
import { writeRevisionKey } from "@etcd-ts/store/rows";
import { afterEach, describe, expect, test, vi } from "vitest";
import { tableNames } from "../../../database.js";
import { nodeClock as clock } from "../../../platform/clock.js";
import { nodeDigest as digest } from "../../../platform/encoding/digest.js";
import { Slices } from "../../../scheduler/slices.js";
import { LiveDatabase } from "../../backend/live-database.js";
import { Block, blockKind, encodeBlock } from "../../blocks/block.js";
import { setInt32 } from "../../blocks/fields.js";
import { portableLz4 as lz4 } from "../../blocks/lz4.js";
import { commit, crashed, drawFrom, leftOver, open, Store } from "../../blocks/testing/block-fixture.js";
import { blockLimits } from "../../blocks/tree-builder.js";
import { MemoryDatabase } from "../../memory/memory-database.js";
import { importRowStream } from "../import-image.js";
import { PinnedRows } from "../pinned-rows.js";
import { BodyReader, leafStreamType, writeRowStream } from "../row-stream.js";
import { recordOf } from "../testing/record.js";

afterEach(() => vi.restoreAllMocks());

const keyTable = tableNames.indexOf("key");
const codec = { crc32c, lz4 };
const pause = () => new Promise(setImmediate);
const plainMove = { pace: { isOver: true, next: pause }, checkpoint() {}, switchOver: pause };
const drawByte = drawFrom(1);
const noise = (length) => latin1FromBytes(Uint8Array.from({ length }, () => drawByte(256)));

function revision(main) {
  const key = new Uint8Array(17);
  writeRevisionKey(key, main, 0, false);
  return latin1FromBytes(key);
}

const put = (main, value = "v".repeat(30)) => [
  revision(main),
  latin1FromBytes(recordOf(main, `k${main}`, bytesFromLatin1(value))),
];

function contentOf(database) {
  const rows = [];
  database.scan(keyTable, emptyBytes, undefined, (key, value) => rows.push(digest.crc32c(crc32c(0, key), value)) > 0);
  return rows;
}

function holds(store, text) {
  return [...store.tables[0].values()].some((bytes) => {
    const block = new Block(bytes);
    return latin1FromBytes(block.decodeInto(new Uint8Array(block.decodedSize), codec).bytes).includes(text);
  });
}

async function send(rows, database, bytesMax = 1 << 30) {
  const pieces = writeRowStream({ digest }, rows, { slices: new Slices(clock), check() {} }, leafStreamType);
  await importRowStream({ clock, digest, database, rows: new RestoringIndex() }, new BodyReader(pieces), bytesMax);
  return database;
}

/** Two compressed leaves, and two that are not. */
async function filled() {
  const store = new Store();
  const database = await open(store, blockLimits);
  const rows = Array.from({ length: 512 }, (_, i) =>
    put(i + 1, `<secret ${i + 1}>${i < 256 ? "v".repeat(99) : noise(200)}`),
  );
  await commit(database, rows, keyTable);
  return { store, database };
}

describe.each([
  ["a leaf stream", (source, target) => send(new PinnedRows(source.pin()), target)],
  ["a defragmentation", (source, target) => new LiveDatabase(source).moveTo(target, plainMove)],
])("%s", (_, copy) => {
  test("compresses nothing again", async () => {
    const { database } = await filled();
    const target = await open(new Store(), blockLimits);
    const compress = vi.spyOn(lz4, "compress");
    await copy(database, target);
    expect(compress).not.toHaveBeenCalled();
    expect(contentOf(target)).toEqual(contentOf(database));
    database.verifyCopy(target);
  });

  test("erases deleted rows, also those that a reader holds", async () => {
    const { store, database } = await filled();
    const deleted = [1, 128, 200, 300, 512];
    database.pin();
    await commit(
      database,
      deleted.map((main) => [revision(main)]),
      keyTable,
    );
    const target = new Store();
    await copy(database, await open(target, blockLimits));
    expect(deleted.filter((main) => holds(store, `<secret ${main}>`))).toEqual(deleted);
    expect(deleted.filter((main) => holds(target, `<secret ${main}>`))).toEqual([]);
    expect(contentOf(await open(target))).toEqual(contentOf(database));
  });

  test("reports any damaged leaf as damage of the source", async () => {
    const { store } = await filled();
    for (const [id, bytes] of [...store.tables[0]].slice(0, -1)) {
      for (const at of [5, -1]) {
        const disk = crashed(store);
        disk.tables[0].set(id, bytes.with(at, bytes.at(at) ^ 1));
        const target = new Store();
        await expect(copy(await open(disk), await open(target))).rejects.toThrow("/data.mdb is damaged");
        expect(target.writtenBytes).toBe(0);
      }
    }
  });
});

test("a database without leaves, or with smaller ones, takes their rows", async () => {
  const { database } = await filled();
  for (const target of [new MemoryDatabase(pause), await open(new Store())]) {
    expect(contentOf(await send(new PinnedRows(database.pin()), target))).toEqual(contentOf(database));
  }
});

function leafOf(rows, kind = blockKind.leaf) {
  const entries = rows.map(([key, value]) => ({
    key: bytesFromLatin1(key),
    value: bytesFromLatin1(value),
    checksum: crc32c(0, bytesFromLatin1(key + value)),
  }));
  return encodeBlock(kind, entries, (size) => new Uint8Array(size));
}

/** The stream's own checksums are valid. */
async function receive(leaves, bytesMax?) {
  const rows = { visit: () => [], visitLeaves: (visit) => leaves.map(({ bytes }) => visit({ stored: bytes })) };
  return send(rows, await open(new Store()), bytesMax);
}

function claiming(valueBytes) {
  const leaf = leafOf([put(1)]).compress(codec);
  setInt32(leaf.bytes, 6, valueBytes);
  return leaf;
}

test.each([
  ["no bytes", [{ bytes: emptyBytes }]],
  ["no rows", [leafOf([])]],
  ["a branch", [leafOf([put(1)], blockKind.branch)]],
  ["an unknown kind", [leafOf([put(1)], 9)]],
  ["keys out of order", [leafOf([put(2), put(1)])]],
  ["a key twice", [leafOf([put(1), put(1)])]],
  ["leaves that overlap", [leafOf([put(1), put(3)]), leafOf([put(2)])]],
  ["a key that is no revision", [leafOf([["key", put(1)[1]]])]],
  ["an empty key", [leafOf([["", put(1)[1]]])]],
  ["a value that is no record", [leafOf([[revision(1), "no record"]])]],
  ["bytes after the values", [{ bytes: Uint8Array.of(...leafOf([put(1)]).bytes, 0) }]],
  ["a huge size", [claiming(2 ** 31 - 1)]],
  ["a negative size", [claiming(-100)]],
])("a peer that sends %s is refused", async (_, leaves) => {
  await expect(receive(leaves)).rejects.toMatchObject({ name: "ImageFormatError" });
});

test("the limit of a snapshot counts leaves uncompressed", async () => {
  await expect(receive([leafOf([put(1, "v".repeat(9000))]).compress(codec)], 1000)).rejects.toThrow("exceeds 1000");
});

test("a receiver with a slow disk makes larger commits, up to its limit", async () => {
  const value = new Uint8Array(1 << 20);
  const rows = {
    visitLeaves: () => [],
    visit: (bucket, add) => Array.from({ length: bucket === "lease" ? 24 : 0 }, (_, i) => add(Uint8Array.of(i), value)),
  };
  const mebibytes = [];
  const database = { commit: (batch) => pause().then(() => mebibytes.push(batch.length)) };
  const stopped = { ...clock, now: () => 0 };
  const pieces = writeRowStream({ digest }, rows, { slices: new Slices(stopped), check() {} }, leafStreamType);
  await importRowStream(
    { clock: stopped, digest, database, commitBytesMax: 10 << 20 },
    new BodyReader(pieces),
    1 << 30,
  );
  expect(mebibytes).toEqual([4, 10, 10]);
});

test("a leaf that is changed or cut at any byte is refused, or still has its rows", async () => {
  const rows = [put(1), put(2), put(3)];
  for (const { bytes } of [leafOf(rows), leafOf(rows).compress(codec)]) {
    const expected = contentOf(await receive([{ bytes }]));
    for (const at of bytes.keys()) {
      for (const changed of [bytes.with(at, bytes[at] ^ (1 << (at % 8))), bytes.subarray(0, at)]) {
        const outcome = await receive([{ bytes: changed }]).then(contentOf, ({ name }) => name);
        expect(["ImageFormatError", expected]).toContainEqual(outcome);
      }
    }
  }
});

test.each([0, 8])(
  "a defragmentation ends equal beside a busy writer, if its commits take %i iterations",
  async (lag) => {
    const draw = drawFrom(lag);
    const value = noise(70_000);
    const [source, target] = [new Store(), new Store()];
    for (const [store, iterations] of [
      [source, 1],
      [target, lag],
    ]) {
      store.commit = async (batch) => {
        const size = await Store.prototype.commit.call(store, batch);
        for (let left = iterations; left > 0; left--) await pause();
        return size;
      };
    }
    const live = new LiveDatabase(await open(source, blockLimits));
    let last = 0;
    const appended = (length) =>
      Array.from({ length }, () => put(++last, value.slice(0, draw(4) === 0 ? draw(70_000) : 99)));
    await commit(live, appended(400), keyTable);
    let isMoved = false;
    const switchOver = async () => {
      isMoved = true;
      expect(contentOf(await open(crashed(target)))).toEqual(contentOf(await open(crashed(source))));
    };
    const moving = live
      .moveTo(await open(target, blockLimits), { ...plainMove, switchOver })
      .finally(() => (isMoved = true));
    while (!isMoved) {
      const changes = Array.from({ length: 8 }, () =>
        draw(4) === 0 ? put(1 + draw(last)) : [revision(1 + draw(last))],
      );
      await commit(live, [...changes, ...appended(5)], keyTable);
    }
    await moving;
    expect(last).toBeGreaterThan(450);
    expect(await leftOver(target)).toBe(0);
  },
);

test("a defragmentation ends although each commit appends more than a chunk", async () => {
  const live = new LiveDatabase(await open(new Store()));
  let last = 0;
  const append = () =>
    commit(
      live,
      Array.from({ length: 50 }, () => put(++last)),
      keyTable,
    );
  await append();
  let isMoved = false;
  const moving = live
    .moveTo(await open(new Store()), { ...plainMove, chunkBytesMax: 1000 })
    .finally(() => (isMoved = true));
  while (!isMoved && last < 3000) await append();
  await moving;
  expect(last).toBeLessThan(3000);
  expect(contentOf(live)).toHaveLength(last);
});

test("a writer goes on during a slow chunk of a defragmentation, until it has written half of what was read", async () => {
  const live = new LiveDatabase(await open(new Store()));
  let last = 0;
  const append = (length) =>
    commit(
      live,
      Array.from({ length }, () => put(++last, noise(1000))),
      keyTable,
    );
  await append(300);
  const target = new Store();
  let [commits, resume] = [0, undefined];
  target.commit = async (batch) => {
    if (++commits === 20) await new Promise((resolve) => (resume = resolve));
    return Store.prototype.commit.call(target, batch);
  };
  const moving = live.moveTo(await open(target), { ...plainMove, chunkBytesMax: 10_000 });
  await expect.poll(() => resume).toBeDefined();
  for (let left = 10; left > 0; left--) await pause();
  while (last < 600 && (await Promise.race([append(1), pause().then(() => false)])));
  expect(last - 300).toBeGreaterThan(100);
  expect(last - 300).toBeLessThan(125);
  resume();
  await moving;
  expect(contentOf(live)).toHaveLength(last);
});
