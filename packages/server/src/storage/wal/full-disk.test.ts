import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { DiskError } from "../../env.js";
import { testEnv, withDirectory } from "./testing/directory.js";
import { Wal } from "./wal.js";

/** Saves three segments of entries on a disk that refuses all zeros; returns how many entries are read back. */
async function saveWithoutZeros(directory, code) {
  const options = { segmentSizeBytes: 64 << 10 };
  const env = testEnv();
  const open = env.disk.open.bind(env.disk);
  const zero = () => Promise.reject(new DiskError("write", directory, code));
  env.disk.open = async (path, mode) => Object.assign(await open(path, mode), { zero });
  const wal = await Wal.create(env, directory, Uint8Array.of(8, 1, 16, 2), options);
  try {
    for (let index = 1; index <= 20; index++) {
      await wal.save({ term: 1, vote: 1n, commit: 0 }, [
        { index, term: 1, type: 0, data: new Uint8Array(10_000).fill(1) },
      ]);
    }
  } finally {
    await wal.close();
  }
  const opened = await Wal.open(testEnv(), directory, { index: 0, term: 0 }, options);
  await opened.wal.close();
  return opened.entries.length;
}

test("a disk that has no room for the zeros ahead of the log does not fail the log", () =>
  withDirectory(async (root) => expect(await saveWithoutZeros(`${root}/wal`, "ENOSPC")).toBe(20)));

test("any other failure to write them does", () =>
  withDirectory((root) => expect(saveWithoutZeros(`${root}/wal`, "EIO")).rejects.toThrow("EIO")));

test.each([
  { name: "would take the last free space", freeBytes: 5 << 20 },
  { name: "fails for lack of space", freeBytes: undefined },
])("a torn log opens, and no partial copy stays, when the copy $name", ({ freeBytes }) =>
  withDirectory(async (directory) => {
    const env = testEnv();
    const wal = await Wal.create(env, directory, Uint8Array.of(8, 1, 16, 2), { segmentSizeBytes: 8192 });
    for (const index of [1, 2]) {
      await wal.save({ term: 1, vote: 1n, commit: 0 }, [
        { index, term: 1, type: 0, data: new Uint8Array(2000).fill(1) },
      ]);
    }
    await wal.close();
    const path = `${directory}/0000000000000000-0000000000000000.wal`;
    writeFileSync(path, readFileSync(path).subarray(0, 3072));
    writeFileSync(`${path}.broken`, "left by an earlier start");
    const open = env.disk.open.bind(env.disk);
    const full = { writeAndSync: () => Promise.reject(new DiskError("write", path, "ENOSPC")) };
    env.disk.freeBytes = () => freeBytes;
    env.disk.open = async (name, mode) =>
      Object.assign(await open(name, mode), name.endsWith(".broken") && freeBytes === undefined ? full : {});
    const opened = await Wal.open(env, directory, { index: 0, term: 0 });
    await opened.wal.close();
    expect(opened.entries).toHaveLength(1);
    expect(existsSync(`${path}.broken`)).toBe(false);
  }),
);
