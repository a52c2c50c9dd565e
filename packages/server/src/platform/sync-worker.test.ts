import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextIteration } from "node:timers/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { SyncWorker } from "./sync-worker.js";

let path: string;
let fd: number;

beforeEach(() => {
  path = join(mkdtempSync(join(tmpdir(), "etcd-ts-sync-")), "log");
  fd = openSync(path, "w");
});

afterEach(() => {
  closeSync(fd);
  rmSync(join(path, ".."), { recursive: true });
});

/** Writes nothing until the thread has begun. */
async function startWorker(): Promise<SyncWorker> {
  const worker = new SyncWorker(2);
  worker.addFile();
  expect([worker.takesNext(), worker.takesNext()]).toEqual([false, false]);
  while (!worker.takesNext()) await nextIteration();
  return worker;
}

test("the thread that frequent syncs begin takes more than its memory at once, and parallel writes", async () => {
  const worker = await startWorker();
  const large = new Uint8Array(9 << 20).map((_, i) => i % 251);
  await Promise.all([
    worker.writeAndSync({ fd, path, needsSync: true }, 2, [large.subarray(0, 5), large.subarray(5)]),
    worker.writeAndSync({ fd, path, needsSync: true }, 0, [Uint8Array.of(1, 2)]),
  ]);
  const written = readFileSync(path);
  expect([written.length, written[0], written[1]]).toEqual([large.length + 2, 1, 2]);
  expect(written.subarray(2).equals(large)).toBe(true);
  worker.removeFile();
});

test("what the thread cannot write is a disk's error", async () => {
  const worker = await startWorker();
  const readOnly = openSync(path, "r");
  const write = worker.writeAndSync({ fd: readOnly, path, needsSync: true }, 0, [Uint8Array.of(1)]);
  await expect(write).rejects.toMatchObject({ name: "DiskError", code: "EBADF" });
  closeSync(readOnly);
  worker.removeFile();
});

test("no write is reported before its bytes are in the file, also after one has failed", async () => {
  const worker = await startWorker();
  const closed = worker.writeAndSync({ fd: 2 ** 30, path, needsSync: false }, 0, [Uint8Array.of(1)]);
  await expect(closed).rejects.toMatchObject({ code: "EBADF" });
  for (let i = 0; i < 200; i++) {
    await worker.writeAndSync({ fd, path, needsSync: false }, i, [Uint8Array.of(i)]);
    expect(readFileSync(path).at(-1)).toBe(i);
  }
  worker.removeFile();
});
