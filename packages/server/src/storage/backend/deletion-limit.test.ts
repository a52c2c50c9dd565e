import { expect, test } from "vitest";
import { DeletionLimit, deletionsThatFit } from "./deletion-limit.js";

function taken(limit: DeletionLimit, puts = 0) {
  let deletedRecords = 0;
  while (!limit.isReached({ deletedRecords, operations: puts + deletedRecords })) deletedRecords++;
  return deletedRecords;
}

test("the limit grows while commits are quick, shrinks when they are slow, and begins low in each compaction", () => {
  const limit = new DeletionLimit(16 << 20);
  const limits = [0, 10, 10, 1000, 20_000].map((tookMs) => {
    limit.committed(taken(limit), tookMs);
    return taken(limit);
  });
  expect(limits).toEqual([2000, 8000, 8192, 2048, 500]);
  limit.committed(8000, 10);
  limit.committed(0, 0);
  expect(taken(limit)).toBe(500);
});

test("deletions stay ahead of the puts on a slow disk", () => {
  const limit = new DeletionLimit(16 << 20);
  limit.committed(500, 5000);
  expect(taken(limit, 3000)).toBe(6000);
});

test.each([
  ["an unknown disk", { freeMiB: undefined }, Number.POSITIVE_INFINITY],
  ["a disk with room to rewrite the whole file", { freeMiB: 200 }, Number.POSITIVE_INFINITY],
  ["a large file beside 2 GiB", { freeMiB: 2048, fileMiB: 8192 }, 16_344],
  ["a disk that is nearly full", { freeMiB: 23 }, 144],
  ["the same after 100 deletions", { freeMiB: 23, deletedRecords: 100 }, 44],
  ["the same with writers", { freeMiB: 23, puts: 1000 }, 2000],
  ["format 1", { freeMiB: 23, puts: 5000, format: 1 }, 2304],
  ["the least room", { freeMiB: 5 }, 1],
  ["no room", { freeMiB: 4.9, puts: 1000 }, 0],
])("deletions that fit: %s", (_, { freeMiB, fileMiB = 80, deletedRecords = 0, puts = 0, format = 2 }, expected) => {
  const generation = { deletedRecords, operations: puts + deletedRecords, size: 0 };
  const space = { format, fileBytes: fileMiB * 2 ** 20, freeBytes: freeMiB && freeMiB * 2 ** 20 };
  expect(deletionsThatFit(generation, space)).toBe(expected);
});
