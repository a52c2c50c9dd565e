import { expect, test } from "vitest";
import { DeletionLimit, deletionsThatFit } from "./deletion-limit.js";

const cost = (tookMs: number, rewrittenBytes = 0, databaseBytes = 0) => ({
  tookMs,
  rewrittenBytes,
  databaseBytes,
  dataBytes: databaseBytes,
  rowBytes: 0,
  filledShare: 1,
  isAwaited: false,
});

function taken(limit: DeletionLimit, puts = 0) {
  return limit.left({ deletedRecords: 0, operations: puts });
}

test("the limit grows while commits are quick, shrinks when they are slow, and begins low in each compaction", () => {
  const limit = new DeletionLimit(16 << 20);
  const limits = [0, 10, 10, 1000, 20_000].map((tookMs) => {
    limit.committed(taken(limit), cost(tookMs));
    return taken(limit);
  });
  expect(limits).toEqual([800, 3200, 8192, 2048, 200]);
  limit.committed(8000, cost(10));
  limit.committed(0, cost(0));
  expect(taken(limit)).toBe(200);
});

test("the limit follows the bytes that a commit has rewritten", () => {
  const limit = new DeletionLimit(16 << 20);
  limit.committed(1000, cost(10, 4 << 20));
  expect(taken(limit)).toBe(500);
  expect(limit.left({ deletedRecords: 300, operations: 300 })).toBe(200);
  limit.committed(1000, cost(10, 4 << 20, 256 << 20));
  expect(taken(limit)).toBe(2000);
  // Rows that compress take less than their size.
  limit.committed(1000, cost(10, -1000));
  expect(taken(limit)).toBe(4000);
});

test("deletions stay ahead of the puts on a slow disk", () => {
  const limit = new DeletionLimit(16 << 20);
  limit.committed(500, cost(5000));
  expect(taken(limit, 3000)).toBe(6000);
});

test.each([
  [1, 500],
  [1 / 4, 1000],
  [1 / 6, 1500],
  [0, 2000],
])("a commit may take up to a second while writers do not wait: filled to %f", (filledShare, expected) => {
  const limit = new DeletionLimit(16 << 20);
  limit.committed(1000, { ...cost(500), filledShare });
  expect(taken(limit)).toBe(expected);
});

test("the puts get ahead of a slow compaction only by a 64th of the database", () => {
  const limit = new DeletionLimit(16 << 20);
  const slow = { ...cost(5000, 0, 64e9), rowBytes: 0.4e9 };
  const takenAfter = (...commits) => {
    for (const deleted of commits) limit.committed(deleted, slow);
    return taken(limit, 3000);
  };
  // What is written before a compaction does not count, and what is written during its pauses does.
  expect([takenAfter(0, 0, 0), takenAfter(200, 0), takenAfter(0), takenAfter(0, 0)]).toEqual([200, 200, 6000, 6000]);
  limit.resetLag();
  expect(takenAfter(200, 0, 0)).toBe(200);
});

test("while somebody waits for commits, they stay short and the compaction keeps up", () => {
  const limit = new DeletionLimit(16 << 20);
  limit.committed(1000, { ...cost(500, 0, 64e9), filledShare: 0, isAwaited: true });
  expect([taken(limit), taken(limit, 3000)]).toEqual([500, 6000]);
});

test.each([
  ["an unknown disk", { freeMiB: undefined }, Number.POSITIVE_INFINITY],
  ["a disk with room to rewrite the whole file", { freeMiB: 200 }, Number.POSITIVE_INFINITY],
  ["a large file beside 2 GiB", { freeMiB: 2048, fileMiB: 8192 }, 16_344],
  ["a disk that is nearly full", { freeMiB: 23 }, 144],
  ["the same after 100 deletions", { freeMiB: 23, deletedRecords: 100 }, 44],
  ["the same with writers", { freeMiB: 23, puts: 1000 }, 2000],
  ["the least room", { freeMiB: 5 }, 1],
  ["no room", { freeMiB: 4.9, puts: 1000 }, 0],
])("deletions that fit: %s", (_, { freeMiB, fileMiB = 80, deletedRecords = 0, puts = 0 }, expected) => {
  const generation = { deletedRecords, operations: puts + deletedRecords, size: 0 };
  const space = { fileBytes: fileMiB * 2 ** 20, freeBytes: freeMiB && freeMiB * 2 ** 20 };
  expect(deletionsThatFit(generation, space)).toBe(expected);
});
