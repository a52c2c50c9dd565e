import { expect, test } from "vitest";
import type { Env } from "../env.js";
import { fitWalToDisk } from "./wal-size.js";

const megabyte = 1_000_000;

function fit(diskMegabytes: number | undefined, flags: object = {}) {
  const levels: string[] = [];
  // The WAL's directory and its parent do not exist yet.
  const totalBytes = (path: string) => (path === "/data/" && diskMegabytes ? diskMegabytes * megabyte : undefined);
  const env = { disk: { totalBytes }, logger: { log: (level: string) => levels.push(level) } };
  const config = { maxWals: 5, quotaBackendBytes: 24 * megabyte, walDir: undefined, ...flags };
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
  expect(fit(1000, { quotaBackendBytes: 800 * megabyte, walDir: "/data/wal" }).warns).toBe(false);
});
