import { randomBytes } from "node:crypto";
import { readdirSync, readlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { afterEach, beforeEach, expect, test } from "vitest";
import { link, readdir, rename, rm, stat } from "./files.js";
import { createFile, makeScratch, openFile, piecesOf, removeScratch } from "./scratch.js";

let directory;
beforeEach(async () => {
  directory = await makeScratch(tmpdir(), { isEncrypted: false, isUnnamed: true });
});
afterEach(async () => {
  await removeScratch(directory);
  expect(openCount()).toBe(0);
});

function openCount() {
  return readdirSync("/proc/self/fd").filter((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).startsWith(directory);
    } catch {
      // The listing's own descriptor is closed by now.
      return false;
    }
  }).length;
}

async function write(name, content) {
  const file = await createFile(join(directory, name));
  for (let at = 0; at < content.length; at += 40_000) await file.appendFile(content.subarray(at, at + 40_000));
  await file.close();
  return join(directory, name);
}

test.each([
  [50_000, 0],
  [200_000, 1],
])("a file of %i bytes takes %i descriptors, and only this process sees it", async (size, descriptors) => {
  const content = randomBytes(size);
  const [first, second, third] = [await write("a", content), join(directory, "b"), join(directory, "c")];
  await expect(createFile(first)).rejects.toMatchObject({ code: "EEXIST" });
  await link(first, second);
  await rename(second, third);
  expect([readdirSync(directory), await readdir(directory), openCount()]).toEqual([[], ["a", "c"], descriptors]);
  await rm(first);
  await expect(stat(first)).rejects.toMatchObject({ code: "ENOENT" });
  expect((await stat(third)).size).toBe(size);
  expect(content.equals(await buffer(piecesOf(third)))).toBe(true);

  const reader = await openFile(third);
  await rm(third);
  expect(content.subarray(-10).equals(await reader.fill(new Uint8Array(99), size - 10))).toBe(true);
  await reader.close();
  expect(openCount()).toBe(0);
});

test("beyond the limits of memory and descriptors, files get names", async () => {
  const content = randomBytes(64 << 10);
  for (let i = 0; i < 64 + 256 + 1; i++) await write(`${i}`, content);
  expect([openCount(), readdirSync(directory), (await readdir(directory)).length]).toEqual([256, ["320"], 321]);
  for (const name of ["0", "64", "320"])
    expect(content.equals(await buffer(piecesOf(join(directory, name))))).toBe(true);
  await rm(join(directory, "0"));
  await rm(join(directory, "64"));
  await write("in memory again", content);
  expect([openCount(), readdirSync(directory)]).toEqual([255, ["320"]]);
});

test("a small file is written, read and removed within one event-loop iteration", async () => {
  let hasIterated = false;
  setImmediate(() => (hasIterated = true));
  const path = await write("small", Buffer.from("content"));
  const file = await openFile(path);
  expect(Buffer.from(await file.fill(new Uint8Array(9), 0)).toString()).toBe("content");
  await file.close();
  await rm(path);
  expect(hasIterated).toBe(false);
});

test("a file with a name on the disk replaces one without, but a failed rename keeps it", async () => {
  const [source, target] = [join(directory, "source"), await write("target", Buffer.from("old"))];
  await expect(rename(source, target)).rejects.toMatchObject({ code: "ENOENT" });
  expect(`${await buffer(piecesOf(target))}`).toBe("old");
  writeFileSync(source, "new");
  await rename(source, target);
  expect([await readdir(directory), `${await buffer(piecesOf(target))}`]).toEqual([["target"], "new"]);
});
