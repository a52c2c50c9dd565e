import { randomBytes } from "node:crypto";
import fs, { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { open } from "lmdb";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { blockKey } from "../../storage/blocks/root.js";
import { FetchThreads } from "./fetch-threads.js";
import { LmdbPreloader } from "./lmdb-preloader.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-preloader-"));
const path = join(directory, "data.mdb");
const binary = { keyEncoding: "binary", encoding: "binary" } as const;
const root = open(directory, { ...binary, noSubdir: false });
const blocks = root.openDB("blocks", binary);
/** The others lie in their leaves, and make the tree three pages deep. */
const isLarge = (id: number) => id % 300 === 0;

beforeAll(() => {
  root.transactionSync(() => {
    root.openDB("another", binary).putSync(blockKey(300), randomBytes(9000));
    for (let id = 0; id < 3000; id++) blocks.putSync(blockKey(id), randomBytes(isLarge(id) ? 5000 + id : 1000));
  });
});

afterAll(async () => {
  await root.close();
  rmSync(directory, { recursive: true });
});

test("the last read for a value holds that value and its page header, also after a commit", () => {
  const preloader = new LmdbPreloader(path, "blocks");
  const reads = vi.spyOn(fs, "readSync");
  onTestFinished(() => reads.mockRestore());
  const load = (id: number) => {
    preloader.load(blockKey(id));
    return Buffer.from(reads.mock.lastCall[1].subarray(24, reads.mock.lastCall[3])).equals(blocks.get(blockKey(id)));
  };
  expect(blocks.getStats().treeDepth).toBe(3);
  for (let id = 0; id < 3000; id += 100) expect(load(id), `block ${id}`).toBe(isLarge(id));
  for (let commit = 0; commit < 2; commit++) {
    blocks.putSync(blockKey(600), randomBytes(20_000));
    preloader.refresh({ keepsPages: true });
    expect(load(600)).toBe(true);
  }
});

test("between two commits, each batch reads only the meta pages, the leaf and the value", () => {
  const preloader = new LmdbPreloader(path, "blocks");
  for (const id of [0, 2700]) preloader.load(blockKey(id));
  const reads = vi.spyOn(fs, "readSync");
  onTestFinished(() => reads.mockRestore());
  preloader.refresh({ keepsPages: true });
  preloader.load(blockKey(0));
  expect(reads).toHaveBeenCalledTimes(3);
  preloader.refresh();
  preloader.load(blockKey(0));
  expect(reads).toHaveBeenCalledTimes(3 + 6);
});

test("no damaged page makes it throw or read without end", () => {
  const intact = readFileSync(path);
  const reads = vi.spyOn(fs, "readSync");
  onTestFinished(() => reads.mockRestore());
  const copy = join(directory, "copy");
  writeFileSync(copy, intact);
  const preloader = new LmdbPreloader(copy, "blocks");
  preloader.load(blockKey(1500));
  const offsets = reads.mock.calls.map((call) => call[4]);
  expect(offsets).toHaveLength(7);
  const fd = fs.openSync(copy, "r+");
  onTestFinished(() => fs.closeSync(fd));
  for (const offset of offsets) {
    for (const byte of [0, 1, 0x7f, 0xff]) {
      fs.writeSync(fd, Buffer.alloc(4096, byte), 0, 4096, offset);
      reads.mockClear();
      preloader.refresh();
      preloader.load(blockKey(1500));
      expect(reads.mock.calls.length).toBeLessThan(200);
    }
    fs.writeSync(fd, intact, offset, 4096, offset);
  }
});

test("fetches end when their threads have read, are closed, or cannot open the file", async () => {
  const keys = [blockKey(0), blockKey(300)];
  const threads = new FetchThreads({ path, table: "blocks" });
  await Promise.all([threads.fetch(keys), threads.fetch(keys)]);
  const last = threads.fetch(keys);
  expect(last).toBeInstanceOf(Promise);
  await Promise.all([last, threads.close()]);
  expect(threads.fetch(keys)).toBeUndefined();

  const failing = new FetchThreads({ path: join(directory, "missing"), table: "blocks" });
  await failing.fetch(keys);
  expect(failing.fetch(keys)).toBeUndefined();
});

test("fetches leave Node's pool while it is held up, and then return to it", async () => {
  const threads = new FetchThreads({ path, table: "blocks" });
  const touches: (() => void)[] = [];
  const fetch = () => threads.fetchOnPool([blockKey(0)], () => new Promise<void>((end) => touches.push(end)));
  await fetch();
  await fetch();
  expect(touches).toHaveLength(1);
  touches[0]?.();
  await expect.poll(() => fetch().then(() => touches.length)).toBe(2);
  await threads.close();
});
