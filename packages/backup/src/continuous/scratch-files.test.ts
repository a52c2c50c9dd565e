/** A continuous backup leaves no file behind that it has not finished or no longer needs. */

import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { MessageWriter } from "../message-file.js";
import { Pacer } from "../pacer.js";
import { writeScratchChanges } from "./merger.js";
import { RecordBuffer } from "./record-buffer.js";

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "etcd-scratch-files-"));
});

afterEach(() => {
  vi.restoreAllMocks();
  rmSync(directory, { recursive: true });
});

const value = Uint8Array.of(97);

/** Starts a buffer that gets revision 2, and has no memory for it. */
function spillingBuffer(): RecordBuffer {
  const buffer = new RecordBuffer(directory, 1, { memoryBytes: 1, diskBytes: 1e6 });
  buffer.start({ watch: () => [{ events: [{ type: 0, kv: { key: value, value, modRevision: 2 } }] }] });
  return buffer;
}

test.each([
  [[2, 4], "revision 4 does not follow revision 2"],
  [[2, 2], "revision 2 does not follow revision 2"],
  [[2, 3], "the changes end at revision 3, not at 4"],
])("the revisions %j are not saved as the changes from 2 to 4", async (revisions, message) => {
  const [previous, end] = [1, 4].map((revision) => ({ index: revision, term: 1, revision }));
  const header = { clusterId: 1n, history: "0123abcd", previous, end, timestamps: [] };
  const written = writeScratchChanges(directory, header, [], async (visit) => {
    for (const main of revisions) await visit({ main, sub: 0, isTombstone: false, value });
  });
  await expect(written).rejects.toThrow(message);
  expect(readdirSync(directory)).toEqual([]);
});

test("records that a full disk refuses can still be shipped from memory", async () => {
  const error = Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
  vi.spyOn(MessageWriter.prototype, "finish").mockRejectedValue(error);
  const buffer = spillingBuffer();
  expect(await buffer.ended()).toBe(error);
  expect(readdirSync(directory)).toEqual([]);
  const revisions: number[] = [];
  await buffer.each(1, 2, new Pacer(), ({ main }) => void revisions.push(main));
  expect(revisions).toEqual([2]);
});

test("records that are shipped while they are being written to the disk leave no file", async () => {
  const buffer = spillingBuffer();
  await buffer.reach(2, 60_000, new Pacer());
  await buffer.release(2);
  expect(await buffer.ended()).toBeUndefined();
  expect(readdirSync(directory)).toEqual([]);
});
