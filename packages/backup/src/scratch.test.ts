import { readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { afterEach, beforeEach, expect, test } from "vitest";
import { createFile, makeScratch, openFile, piecesOf, removeScratch } from "./scratch.js";

const content = Buffer.from(Array.from({ length: 8000 }, (_, i) => `secret ${i}`).join());
let directory;
beforeEach(async () => {
  directory = await makeScratch(tmpdir(), { isEncrypted: true });
});
afterEach(() => removeScratch(directory));

async function write(name) {
  const file = await createFile(join(directory, name));
  for (let at = 0; at < content.length; at += 9001) await file.appendFile(content.subarray(at, at + 9001));
  await file.close();
  return join(directory, name);
}

test("files are not in clear, and do not share a key stream", async () => {
  const [first, second] = [readFileSync(await write("first")), readFileSync(await write("second"))];
  expect([first.includes("secret"), first.includes(second.subarray(-16))]).toEqual([false, false]);
});

test("a file is read back whole, and at any offset", async () => {
  const path = await write("file");
  expect(content.equals(await buffer(piecesOf(path)))).toBe(true);
  const file = await openFile(path);
  for (const at of [0, 1, 15, 16, 4095, 70_001, content.length - 5, content.length]) {
    expect(Buffer.from(await file.fill(new Uint8Array(40), at))).toEqual(content.subarray(at, at + 40));
  }
  await file.close();
});

test("a plain file that the caller has put there is read as it is", async () => {
  writeFileSync(join(directory, "own"), content);
  expect(content.equals(await buffer(piecesOf(join(directory, "own"))))).toBe(true);
});
