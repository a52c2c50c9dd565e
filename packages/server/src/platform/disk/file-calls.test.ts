import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { NodeDisk } from "./disk.js";
import { blockingCalls, type FileCalls, offLoopCalls } from "./file-calls.js";
import { fileThreads } from "./file-threads.js";

type Operation = (disk: NodeDisk, path: string) => Promise<unknown>;

const operations: Readonly<Record<string, Operation>> = {
  exists: (disk, path) => disk.exists(path),
  mode: (disk, path) => disk.mode(path),
  list: (disk, path) => disk.list(path),
  readFile: (disk, path) => disk.readFile(path),
  open: async (disk, path) => (await disk.open(path, "write")).close(),
  makeDirectory: (disk, path) => disk.makeDirectory(path).then(() => disk.mode(path)),
  syncDirectory: (disk, path) => disk.syncDirectory(path),
  rename: (disk, path) => disk.rename(path, `${path}.new`),
  remove: (disk, path) => disk.remove(path),
};

/** The result or the error, and what is on the disk afterwards. */
async function outcome(calls: FileCalls, operation: Operation, name: string): Promise<unknown> {
  const root = mkdtempSync(join(tmpdir(), "etcd-ts-calls-"));
  try {
    mkdirSync(join(root, "tree/below"), { recursive: true });
    writeFileSync(join(root, "file"), "content");
    symlinkSync("nowhere", join(root, "link"));
    const disk = new NodeDisk();
    disk.calls = calls;
    const result = await operation(disk, join(root, name)).catch((error) => String(error).replaceAll(root, ""));
    return { name, result, left: readdirSync(root).sort() };
  } finally {
    rmSync(root, { recursive: true });
  }
}

test.each(Object.entries(operations))("%s does the same wherever it is called", async (_name, operation) => {
  const names = ["tree", "file", "link", "missing", "missing/below", "file/below"];
  const outcomes = (calls: FileCalls) => Promise.all(names.map((name) => outcome(calls, operation, name)));
  const onPool = await outcomes(offLoopCalls);
  expect(await outcomes(blockingCalls)).toEqual(onPool);
  await fileThreads.retain();
  onTestFinished(() => fileThreads.release());
  expect(await outcomes(offLoopCalls)).toEqual(onPool);
});
