import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { BatchWriter } from "../storage/backend/batch.js";
import { openCheckedLmdb } from "./checked-lmdb.js";

const table = 6;
const keyOf = (number: number) => Uint8Array.of(number >> 8, number & 0xff);
const wanted = { rows: 1, isUrgent: false };

test("a database is cold until its file has been read, and again after page faults", async () => {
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

  let [nowMs, majorPageFault] = [performance.now(), 0];
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  vi.spyOn(process, "resourceUsage").mockImplementation(() => ({ majorPageFault }));
  const isColdAfter = (number: number, ms: number, faults: number) => {
    nowMs += ms;
    majorPageFault += faults;
    database.get(table, keyOf(number));
    return database.isCold();
  };
  const states = [isColdAfter(0, 10, 0), isColdAfter(50, 10, 0), isColdAfter(100, 1000, 5), isColdAfter(150, 10, 5)];
  expect(states).toEqual([false, false, false, true]);
  vi.restoreAllMocks();
  await database.close();
});
