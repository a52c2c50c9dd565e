import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, fstatSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { FileThreads } from "./file-threads.js";

let path: string;
let fd: number;
let threads: FileThreads;

beforeEach(async () => {
  path = join(mkdtempSync(join(tmpdir(), "etcd-ts-threads-")), "log");
  fd = openSync(path, "w");
  threads = new FileThreads();
  await threads.retain();
});

afterEach(() => {
  threads.release();
  closeSync(fd);
  rmSync(join(path, ".."), { recursive: true });
});

const byteAt = (offset: number) => ({ fd, offset, parts: [Uint8Array.of(offset)], needsSync: false });

/** Makes calls that block until the returned function is called. */
function hang(count: number): () => Promise<void> {
  execFileSync("mkfifo", [`${path}.pipe`]);
  const pipe = openSync(`${path}.pipe`, "r+");
  const reads = Array.from({ length: count }, () => threads.run({ name: "readAt", args: [pipe, null, 1] }));
  return async () => {
    writeSync(pipe, new Uint8Array(count));
    await Promise.all(reads);
    closeSync(pipe);
  };
}

test("no write is reported before its bytes are in the file, also after one has failed", async () => {
  await expect(threads.append({ ...byteAt(0), fd: 2 ** 30 })).rejects.toMatchObject({ code: "EBADF" });
  for (let i = 0; i < 200; i++) {
    await threads.append(byteAt(i));
    expect(readFileSync(path).at(-1)).toBe(i);
  }
});

test("appends go on however many other calls hang", async () => {
  const resume = hang(20);
  for (let i = 0; i < 3; i++) await threads.append(byteAt(i));
  expect([...readFileSync(path)]).toEqual([0, 1, 2]);
  await resume();
});

test("a call does not wait for a slow one", async () => {
  const resume = hang(1);
  expect(await threads.run({ name: "fstatSync", args: [fd] })).toMatchObject({ size: 0 });
  await resume();
});

test("calls that were made before the release are finished, and their files stay open", async () => {
  const opening = [1, 2].map(() => threads.run<number>({ name: "openSync", args: [path, "r"] }));
  threads.release();
  expect(threads.isRunning).toBe(false);
  const opened = await Promise.all(opening);
  await threads.retain();
  for (const each of opened) {
    expect(fstatSync(each).ino).toBe(fstatSync(fd).ino);
    closeSync(each);
  }
});

test("the calls that wait for the last thread fail when it dies", async () => {
  const dying = new FileThreads();
  const [[worker]] = await Promise.all([once(process, "worker"), dying.retain()]);
  // Node reports the error of a thread that has already stopped, and then removes the listeners.
  const [onError] = worker.listeners("error");
  await worker.terminate();
  const calls = Promise.allSettled([dying.run(byteAt(0)), dying.run(byteAt(1))]);
  onError(new Error("out of memory"));
  expect((await calls).map(({ reason }) => reason.message)).toEqual([
    "out of memory",
    "the threads for file calls have failed",
  ]);
  expect(dying.isRunning).toBe(false);
  dying.release();
});
