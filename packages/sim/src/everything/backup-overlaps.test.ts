import { expect, test } from "vitest";
import { BackupOverlaps } from "./backup-overlaps.js";

const full = (history) => `20231122T221325.621Z-77d99285c37b58d1-${history}-84-full-51.db.gz`;

test.each([
  ["a manual backup that begins another meanwhile", "bbbbbbbb", true, 12, 14, true],
  ["an earlier manual backup", "bbbbbbbb", true, 1, 9, false],
  ["a later manual backup", "bbbbbbbb", true, 21, 30, false],
  ["a manual backup that fails", "bbbbbbbb", true, 12, undefined, false],
  ["a manual backup into the same history", "aaaaaaaa", true, 12, 30, false],
  ["another leader", "bbbbbbbb", false, 12, 30, false],
])("a leader's new history and %s", (_, history, isManual, startMs, endMs, overlaps) => {
  const found = new BackupOverlaps();
  found.uploading(".aaaaaaaa-origin-proof-cccccccc", false, 10);
  found.uploading(full("aaaaaaaa"), false, 15);
  found.stored(full("aaaaaaaa"), 20);
  found.uploading(full(history), isManual, startMs);
  if (endMs !== undefined) found.stored(full(history), endMs);
  expect(["aaaaaaaa", history, "cccccccc"].map((id) => found.has(id))).toEqual([overlaps, overlaps, false]);
  found.uploading(".dddddddd-origin-proof-aaaaaaaa", false, 40);
  found.uploading(".eeeeeeee-origin-proof-cccccccc", false, 50);
  found.settle();
  found.uploading(".ffffffff-origin-proof-aaaaaaaa", false, 60);
  expect(["dddddddd", "eeeeeeee", "ffffffff"].map((id) => found.has(id))).toEqual([overlaps, false, false]);
});

test.each([
  ["could not see", 5, true],
  ["had seen", 25, false],
])("a manual backup continues the old history, and sets aside a new one that it %s", (_, startMs, overlaps) => {
  const found = new BackupOverlaps();
  found.uploading(full("cccccccc"), false, 1);
  found.uploading(".aaaaaaaa-origin-proof-cccccccc", false, 10);
  found.stored(full("aaaaaaaa"), 20);
  found.uploading(full("cccccccc"), true, startMs);
  found.uploading(".aaaaaaaa-aside", true, 30);
  found.uploading(".bbbbbbbb-origin-proof-cccccccc", false, 40);
  expect(["aaaaaaaa", "bbbbbbbb", "cccccccc"].map((id) => found.has(id))).toEqual([overlaps, overlaps, false]);
});
