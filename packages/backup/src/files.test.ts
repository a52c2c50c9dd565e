import { execFileSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readdirSync, rmSync } from "node:fs";
import { stat as nodeStat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { afterEach, beforeEach, expect, test } from "vitest";
import { DirectoryStore } from "./directory-store.js";
import { isolateDirectory, open, readFile, stat } from "./files.js";
import { MissingObjectError } from "./object-store.js";

let directory: string;
let release: () => void;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "etcd-files-"));
  release = isolateDirectory(directory);
});

afterEach(() => {
  release();
  rmSync(directory, { recursive: true });
});

test("a store works in an isolated directory", async () => {
  const store = new DirectoryStore(directory);
  const content = Buffer.alloc(3 << 20, "abcdefg");
  await store.put("file", [content.subarray(0, 5), content.subarray(5)]);
  expect(await store.list()).toEqual([{ name: "file", sizeBytes: content.length }]);
  expect((await buffer(store.get("file"))).equals(content)).toBe(true);
  await store.remove("file");
  await expect(buffer(store.get("file"))).rejects.toBeInstanceOf(MissingObjectError);
  expect(readdirSync(directory)).toEqual([]);
});

test("calls that hang hold no thread of Node's pool, and none is added after the release", async () => {
  const path = join(directory, "pipe");
  execFileSync("mkfifo", [path]);
  const opening = Array.from({ length: 8 }, () => open(path, "r"));
  expect((await nodeStat(path)).isFIFO()).toBe(true);
  release();
  await expect(stat(path)).rejects.toThrow(`${directory} does not respond`);
  const writer = openSync(path, "r+");
  await Promise.all(opening);
  closeSync(writer);
  expect(await stat(path)).toMatchObject({ size: 0 });
});

test("a process that was killed fails its calls, and is replaced", async () => {
  execFileSync("ln", ["-s", "/proc/self/stat", join(directory, "caller")]);
  execFileSync("mkfifo", [join(directory, "pipe")]);
  const callerPid = async () => Number.parseInt(await readFile(join(directory, "caller"), "utf8"), 10);
  const first = await callerPid();
  expect(first).not.toBe(process.pid);
  const opening = open(join(directory, "pipe"), "r");
  process.kill(first, "SIGKILL");
  await expect(opening).rejects.toThrow("has ended");
  expect([first, process.pid]).not.toContain(await callerPid());
});

test("an open file reports its size, and takes no call once it is closed", async () => {
  const file = await open(join(directory, "file"), "wx");
  await file.appendFile(new Uint8Array(5));
  expect(await file.stat()).toMatchObject({ size: 5 });
  await file.close();
  await expect(file.stat()).rejects.toThrow("is closed");
});
