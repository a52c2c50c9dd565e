import { createHash, randomBytes } from "node:crypto";
import { expect, it } from "vitest";
import { receiveSnapshot } from "./receive-snapshot.js";

const mebibyte = 1024 * 1024;

function snapshotOf(databaseBytes: number) {
  const database = randomBytes(databaseBytes);
  return Buffer.concat([database, createHash("sha256").update(database).digest()]);
}

/** The writes that are made of a snapshot which comes in blobs of this size. */
async function receive(snapshot: Buffer, blobBytes: number) {
  async function* blobs() {
    for (let at = 0; at < snapshot.length; at += blobBytes) {
      yield { blob: snapshot.subarray(at, at + blobBytes), version: "3.7.0", remainingBytes: 0 };
    }
  }
  const writes: Buffer[] = [];
  const appendFile = async (bytes: Uint8Array) => void writes.push(Buffer.from(bytes));
  await receiveSnapshot({ maintenance: { snapshot: blobs } } as never, { appendFile });
  return writes;
}

it.each([
  [512, 7],
  [mebibyte - 512, 32 * 1024],
  [mebibyte, 32 * 1024],
  [mebibyte, mebibyte + 16],
  [2 * mebibyte + 512, 3 * mebibyte],
])("writes a database of %i bytes that comes in blobs of %i", async (databaseBytes, blobBytes) => {
  const snapshot = snapshotOf(databaseBytes);
  const writes = await receive(snapshot, blobBytes);
  expect(Buffer.concat(writes).equals(snapshot)).toBe(true);
  expect(writes.length).toBeLessThanOrEqual(3);
});

it.each([0, mebibyte + 1, mebibyte + 543])("refuses a snapshot whose byte %i has changed", async (at) => {
  const snapshot = snapshotOf(mebibyte + 512);
  snapshot[at] = ~(snapshot[at] ?? 0);
  await expect(receive(snapshot, 32 * 1024)).rejects.toThrow("does not have the checksum");
});

it.each([0, 16, 512])("refuses a snapshot that ends after %i bytes", async (size) => {
  await expect(receive(snapshotOf(1024).subarray(0, size), 512)).rejects.toThrow("checksum not found");
});
