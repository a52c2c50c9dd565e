import { expect, test } from "vitest";
import { useOf } from "../platform/disk/disk-use.js";
import { diskRows } from "./disk-rows.js";

const megabyte = 1e6;

test.each([
  ["a large disk that is 90% full", 1e6, 1e5, 1000, "ok"],
  ["a large disk that is 99% full", 1e6, 1e4, 1000, "ok"],
  ["a large disk without room for the quota", 1e6, 500, 0, "low"],
  ["a disk of 1 GB that is 90% full", 1000, 100, 0, "ok"],
  ["a small disk with a full WAL", 32, 23, 0, "ok"],
  ["a disk without room for a second database", 3000, 1000, 1000, "low"],
  ["12 MB on a small disk", 32, 12, 0, "low"],
  ["5.9 MB on a small disk", 64, 5.9, 0, "exhausted"],
  ["5.9 MB on a large disk", 1e6, 5.9, 0, "exhausted"],
])("%s", (_, size, free, data, expected) => {
  const bytes = useOf({ limit: size * megabyte, free: free * megabyte });
  const database = { sizeBytes: data * megabyte, growthBytes: 2 ** 31 - data * megabyte };
  const rows = diskRows(
    "data",
    { bytes, inodes: undefined },
    { database, walBytesMax: Math.min(1000, size / 4) * megabyte },
  );
  expect(rows).toMatchObject([{ resource: "data-disk-bytes", state: expected }]);
});

test.each([
  [1e6, 1000, ["ok"]],
  [1e6, 20, ["low"]],
  [1e6, 0, ["exhausted"]],
  [0, 0, []],
  [1000, 2 ** 64, []],
])("of %d inodes, %d are free: %j", (limit, free, expected) => {
  const rows = diskRows("wal", { bytes: undefined, inodes: useOf({ limit, free }) }, {});
  expect(rows.map(({ state }) => state)).toEqual(expected);
});
