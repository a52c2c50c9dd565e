import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { eachConcurrently, Repository } from "./repository.js";

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "etcd-repository-"));
});

afterEach(() => rmSync(directory, { recursive: true }));

test("a missing identity file is named, unless the key itself was given as its path", async () => {
  const open = (identityFile: string) => Repository.open(directory, { identityFile });
  await expect(open(join(directory, "key"))).rejects.toThrow(`cannot read the identity file ${directory}/key: ENOENT`);
  await expect(open("AGE-SECRET-KEY-1ABC")).rejects.toThrow(/^cannot read the identity file: ENOENT$/);
});

test("a scratch directory that could not be created is tried again", async () => {
  const scratchParent = join(directory, "missing", "scratch");
  await Repository.use(directory, { scratchParent }, async (repository) => {
    await expect(repository.scratch()).rejects.toThrow("ENOENT");
    mkdirSync(scratchParent, { recursive: true });
    expect(dirname(await repository.scratch())).toBe(scratchParent);
  });
});

test("after a failed download no other begins, and those under way are waited for", async () => {
  const finished: number[] = [];
  const all = eachConcurrently([...Array(20).keys()], async (item) => {
    if (item === 0) throw new Error("denied");
    await setImmediate();
    finished.push(item);
  });
  await expect(all).rejects.toThrow("denied");
  expect(finished).toEqual([1, 2, 3, 4, 5, 6, 7]);
});
