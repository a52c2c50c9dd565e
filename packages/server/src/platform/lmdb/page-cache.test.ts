import { randomBytes } from "node:crypto";
import fs, { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { BatchWriter } from "../../storage/backend/batch.js";
import { CpuShortage } from "../process/cpu-shortage.js";
import { openCheckedLmdb } from "./checked-lmdb.js";
import { PageCache } from "./page-cache.js";

const table = 6;
const keyOf = (number: number) => Uint8Array.of(number >> 8, number & 0xff);
const wanted = { rows: 1, reader: { flow: "client" } };

test("a database is cold until its file has been read, and again after page faults of the event loop", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-page-cache-"));
  onTestFinished(() => {
    vi.restoreAllMocks();
    rmSync(directory, { recursive: true, force: true });
  });
  const values = Array.from({ length: 600 }, () => new Uint8Array(randomBytes(16_000)));
  const written = await openCheckedLmdb(directory, { warms: true });
  const writer = new BatchWriter();
  for (const [number, value] of values.entries()) writer.add(table, keyOf(number), value);
  await written.commit(writer.upTo(writer.place));
  expect(written.isCold()).toBe(false);
  await written.close();

  // Closing waits for the threads that read.
  const closed = await openCheckedLmdb(directory, { warms: true });
  const fetches = values.map((_, number) => closed.fetch(table, keyOf(number), wanted));
  expect(fetches).not.toContain(undefined);
  await Promise.all([...fetches, closed.close()]);

  const database = await openCheckedLmdb(directory, { warms: true });
  expect(database.isCold()).toBe(true);
  await database.fetch(table, keyOf(300), wanted);
  expect(database.fetch(table, keyOf(300), wanted)).toBeUndefined();
  expect(database.get(table, keyOf(300))).toEqual(values[300]);
  await expect.poll(() => database.isCold()).toBe(false);

  let [nowMs, majorPageFault, loopFaults] = [performance.now(), 0, 0];
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  vi.spyOn(process, "resourceUsage").mockImplementation(() => ({ majorPageFault }));
  vi.spyOn(fs, "readFileSync").mockImplementation(() => `7 (a) b) R 1 7 7 0 -1 4194304 99 0 ${loopFaults} 0 0`);
  let number = 0;
  const isColdAfter = (ms: number, { loop = 0, others = 0 }) => {
    nowMs += ms;
    majorPageFault += loop + others;
    loopFaults += loop;
    database.get(table, keyOf(50 * number++));
    return database.isCold();
  };
  expect(isColdAfter(10, {})).toBe(false);
  expect(isColdAfter(1000, { loop: 5 })).toBe(false);
  expect(isColdAfter(10, { others: 5 })).toBe(false);
  expect(isColdAfter(10, { loop: 1 })).toBe(false);
  expect(isColdAfter(10, {})).toBe(false);
  // On a slow disk each fault takes a whole interval.
  expect(isColdAfter(10, { loop: 1 })).toBe(false);
  expect(isColdAfter(10, { loop: 1 })).toBe(true);
  vi.restoreAllMocks();
  await database.close();
});

test.each([
  [undefined, false],
  [8 << 20, true],
])("under a memory limit of %s, a file of 9 MiB stays cold: %s", async (limitBytes, isCold) => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-page-cache-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  writeFileSync(join(directory, "file"), "");
  const cache = new PageCache(join(directory, "file"), () => 9 << 20, limitBytes);
  cache.check();
  await cache.close();
  expect(cache.isCold).toBe(isCold);
});

test("fetches that wait for the disk use plain reads, and those that long have not end the cold state", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-page-cache-"));
  onTestFinished(() => {
    vi.restoreAllMocks();
    rmSync(directory, { recursive: true, force: true });
  });
  writeFileSync(join(directory, "file"), "");
  const usage = { fsRead: 0, majorPageFault: 0 };
  vi.spyOn(process, "resourceUsage").mockImplementation(() => usage);
  const cache = new PageCache(join(directory, "file"), () => 9 << 20);
  const stateAfter = (blocks: number) => {
    cache.countFetch(blocks);
    return { isCold: cache.isCold, isMissing: cache.isMissing };
  };
  // It is not known yet whether the file fits.
  expect(stateAfter(5000)).toEqual({ isCold: true, isMissing: false });
  cache.check();
  await expect.poll(() => cache.isCold).toBe(false);

  let nowMs = performance.now();
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  vi.spyOn(fs, "readFileSync").mockImplementation(() => `7 (a) R 1 7 7 0 -1 4194304 99 0 ${usage.majorPageFault} 0 0`);
  cache.check();
  nowMs += 10;
  Object.assign(usage, { fsRead: 8, majorPageFault: 5 });
  cache.check();
  expect(stateAfter(32)).toEqual({ isCold: true, isMissing: true });
  expect(stateAfter(1000)).toEqual({ isCold: true, isMissing: false });
  expect(stateAfter(2000)).toEqual({ isCold: false, isMissing: false });
  await cache.close();
});

test("a file that cannot be read stays cold", async () => {
  const cache = new PageCache(join(tmpdir(), randomBytes(8).toString("hex")), () => 16 << 20);
  cache.check();
  await cache.close();
  expect(cache.isCold).toBe(true);
});

test.each([
  [false, 0],
  [true, 3],
])("a long pass on a member that is short of CPU time (%s) is interrupted %i times", async (isShort, interruptions) => {
  onTestFinished(() => void vi.restoreAllMocks());
  const file = await open(import.meta.filename);
  const readv = vi.spyOn(Object.getPrototypeOf(file), "readv");
  await file.close();
  let nowMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  vi.spyOn(CpuShortage.prototype, "isShort").mockReturnValue(isShort);
  const cache = new PageCache(import.meta.filename, () => 36 * (8 << 20));
  const isColdLater = () => {
    nowMs += 5000;
    if (cache.isCold) cache.check();
    return cache.isCold;
  };
  await expect.poll(isColdLater, { interval: 5 }).toBe(false);
  // Each part of the pass opens the file.
  expect(new Set(readv.mock.contexts).size).toBe(interruptions + 1);
  expect(readv.mock.calls.map(([, at]) => at)).toEqual(Array.from({ length: 36 }, (_, i) => i * (8 << 20)));
});
