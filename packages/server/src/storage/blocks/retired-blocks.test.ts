import { expect, test, vi } from "vitest";
import { nodeClock } from "../../platform/clock.js";
import { nodeDigest } from "../../platform/encoding/digest.js";
import { BufferedBackend } from "../backend/buffered-backend.js";
import { CommitRefusedError } from "../backend/commit-refused-error.js";
import {
  type Change,
  commit,
  crashed,
  drawFrom,
  keyOf,
  leftOver,
  open,
  rowsOf,
  Store,
} from "./testing/block-fixture.js";

const version = (value: string, length = 60) => Array.from({ length }, (_, i): Change => [keyOf(i), value]);

/** A database whose first version is held, and was replaced by a second. */
async function replacedWhileHeld(rows = version("first")) {
  const store = new Store();
  const database = await open(store);
  await commit(database, rows);
  const pinned = database.pin();
  await commit(database, version("second", rows.length));
  return { store, database, pinned };
}

test("a reader keeps the blocks of its root, and neither later ones nor a read transaction", async () => {
  const { store, database, pinned } = await replacedWhileHeld();
  const kept = await leftOver(store);
  for (let round = 0; round < 10; round++) await commit(database, version(`${round}`));
  expect([await leftOver(store), store.openTransactions]).toEqual([kept, 0]);
  expect(rowsOf(pinned)).toEqual(version("first"));
  expect(database.size().unusedBytes).toBeGreaterThan(1000);
  pinned.release();
  await commit(database, []);
  expect([await leftOver(store), database.size().unusedBytes]).toEqual([0, 0]);
  expect(() => rowsOf(pinned)).toThrow("a released pin is not read");
});

test("readers overlap in any order, and a crash after any commit loses no row and leaks no block", async () => {
  const draw = drawFrom(5);
  const store = new Store();
  const database = await open(store);
  const readers = [];
  const maybePin = () => draw(4) === 0 && readers.push({ pinned: database.pin(), rows: rowsOf(database).join() });
  store.during = maybePin;
  for (let round = 0; round < 80; round++) {
    maybePin();
    if (draw(2) === 0) readers.splice(draw(readers.length + 1), 1)[0]?.pinned.release();
    await commit(
      database,
      Array.from({ length: draw(12) }, () => [keyOf(draw(90)), draw(3) === 0 ? undefined : `${round}`]),
    );
    for (const { pinned, rows } of readers) expect(rowsOf(pinned).join()).toBe(rows);
    const disk = crashed(store);
    const restarted = await open(disk);
    await commit(restarted, []);
    expect([rowsOf(restarted).join(), await leftOver(disk)]).toEqual([rowsOf(database).join(), 0]);
  }
});

test("many blocks are removed over several commits, and a refused commit forgets none", async () => {
  const { store, database, pinned } = await replacedWhileHeld(version("v".repeat(200), 2000));
  pinned.release();
  store.commit = () => Promise.reject(new CommitRefusedError("commit", "/data.mdb", "ENOSPC"));
  await expect(commit(database, [])).rejects.toThrow(CommitRefusedError);
  store.commit = Store.prototype.commit;
  await commit(database, []);
  expect(await leftOver(store)).toBeGreaterThan(0);
  await commit(database, []);
  expect(await leftOver(store)).toBe(0);
});

test("a disk that has no room for the removal still takes the commit", async () => {
  const { store, database, pinned } = await replacedWhileHeld();
  pinned.release();
  vi.spyOn(store, "commit").mockRejectedValueOnce(new CommitRefusedError("commit", "/data.mdb", "ENOSPC"));
  await commit(database, version("third"));
  expect(rowsOf(database)).toEqual(version("third"));
  expect(await leftOver(store)).toBeGreaterThan(0);
  await commit(database, []);
  expect(await leftOver(store)).toBe(0);
});

test("a damaged list removes nothing", async () => {
  const { store } = await replacedWhileHeld();
  const [key, list] = [...store.tables[1]].find(([key]) => key !== "root");
  for (const at of list.keys()) {
    const disk = crashed(store);
    disk.tables[1].set(key, list.with(at, list[at] ^ 16));
    await commit(await open(disk), []);
    expect(disk.tables[0].size).toBe(store.tables[0].size);
  }
});

test("a stale root is found at opening although a reader has kept its blocks", async () => {
  const { store, database } = await replacedWhileHeld();
  const stale = store.tables[1].get("root");
  database.pin();
  await commit(database, version("third"));
  store.tables[1].set("root", stale);
  await expect(open(store)).rejects.toThrow("is damaged: its root is older");
});

test("a reader gets a root even when each commit follows the last at once", async () => {
  const store = new Store();
  const database = await open(store);
  const backend = new BufferedBackend({
    clock: nodeClock,
    digest: nodeDigest,
    database,
    onFailure: expect.unreachable,
  });
  let index = 0;
  let pinned: Promise<unknown> | undefined;
  store.during = () => {
    if (index === 9) return;
    if (index === 2) pinned = backend.pinDurable(1).then(() => expect(index).toBeLessThan(9));
    backend.sealEntry(++index, 1);
    backend.requestCommit();
  };
  store.during();
  await backend.whenDurable(9);
  await pinned;
  await backend.close();
  expect(store.openTransactions).toBe(0);
});

test("a list that the disk returns twice is removed once", async () => {
  const disk = crashed((await replacedWhileHeld()).store);
  const { scan } = disk;
  disk.scan = (...range) => {
    scan(...range);
    scan(...range);
  };
  await commit(await open(disk), []);
  expect(await leftOver(disk)).toBe(0);
});

test("a block that was staged before a crash is removed when a list takes its id", async () => {
  const store = new Store();
  const database = await open(store);
  await commit(database, version("first"));
  await commit({ commit: database.stage }, version("staged"));
  const disk = crashed(store);
  const restarted = await open(disk);
  const pinned = restarted.pin();
  await commit(restarted, version("second", 1));
  pinned.release();
  await commit(restarted, version("third"));
  expect(await leftOver(disk)).toBe(0);
});
