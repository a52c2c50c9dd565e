import { expect, test } from "vitest";
import { DeletionLimit } from "./deletion-limit.js";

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
