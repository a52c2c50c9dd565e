import { expect, test } from "vitest";
import type { Env } from "../env.js";
import { fitCommit, fitWalToDisk } from "./wal-size.js";

const megabyte = 1_000_000;

function fit(diskMegabytes: number | undefined, flags: object = {}) {
  const levels: string[] = [];
  // The WAL's directory and its parent do not exist yet.
  const sizes = { "/data/": diskMegabytes && diskMegabytes * megabyte, "/other/": 64 * megabyte };
  const disk = { totalBytes: (path) => sizes[path], device: (path) => Object.keys(sizes).indexOf(path) };
  const env = { disk, logger: { log: (level: string) => levels.push(level) } };
  const config = {
    dataDir: "/data/etcd",
    maxRequestBytes: 1.5 * megabyte,
    maxWals: 5,
    quotaBackendBytes: 16 * megabyte,
    walDir: undefined,
    ...flags,
  };
  return { ...fitWalToDisk(env as unknown as Env, config, "/data/etcd/wal"), warns: levels.includes("warn") };
}

test("the WAL takes a quarter of a small disk, in smaller segments where it must", () => {
  expect(fit(64)).toEqual({ walBytesMax: 16 * megabyte, segmentSizeBytes: 2 * megabyte, warns: false });
  expect(fit(3000)).toEqual({ walBytesMax: 750 * megabyte, segmentSizeBytes: 64 * megabyte, warns: false });
});

test("a disk that is large or of unknown size changes nothing", () => {
  expect(fit(4000)).toEqual({ warns: false });
  expect(fit(undefined)).toEqual({ warns: false });
});

test("flags that ask for a longer WAL are obeyed", () => {
  expect(fit(1000, { maxWalBytes: 900 * megabyte })).toEqual({ warns: false });
  expect(fit(1000, { maxWals: 0 })).toEqual({ warns: false });
  expect(fit(1000, { maxWals: 20 })).toEqual({ warns: true });
});

test("a disk without room for the snapshot of a continuous backup is reported", () => {
  expect(fit(64, { backupUrl: "s3://backups" }).warns).toBe(true);
  expect(fit(100, { backupUrl: "s3://backups" }).warns).toBe(false);
});

test("a disk that cannot hold the quota and the WAL is reported", () => {
  expect(fit(20)).toEqual({ walBytesMax: 8 * megabyte, segmentSizeBytes: megabyte, warns: true });
  expect(fit(1000, { quotaBackendBytes: 800 * megabyte }).warns).toBe(true);
});

test("the check allows for partly filled pages, for deleted rows and for large requests", () => {
  expect(fit(1000, { quotaBackendBytes: 400 * megabyte }).warns).toBe(false);
  expect(fit(1000, { quotaBackendBytes: 410 * megabyte }).warns).toBe(true);
  expect(fit(64, { maxRequestBytes: 10 * megabyte }).warns).toBe(true);
});

test("with --wal-dir, each disk has to hold what is on it", () => {
  const apart = { walDir: "/data/wal", dataDir: "/other/etcd" };
  expect(fit(30, apart).warns).toBe(false);
  expect(fit(20, apart).warns).toBe(true);
  expect(fit(30, { walDir: "/data/wal" }).warns).toBe(true);
  expect(fit(4000, { ...apart, quotaBackendBytes: 60 * megabyte }).warns).toBe(true);
  expect(fitCommit(16 * megabyte, fit(4000, apart))).toBe(2 * megabyte);
});
