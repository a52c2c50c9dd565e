/** When a member takes backups, and what it tells of them. */

import type { BackupReport } from "@etcd-ts/backup";
import { expect, test } from "vitest";
import type { Clock } from "../env.js";
import { MemberMetrics } from "../observability/metrics/member-metrics.js";
import { BackupSchedule } from "./backup-schedule.js";

test("a backup that fails is counted and tried again soon, one that succeeds followed after the interval", async () => {
  const waits: { readonly delayMs: number; readonly callback: () => void }[] = [];
  let onWait = (): void => {};
  const clock = {
    now: () => 0,
    wallTime: () => 5000,
    setTimer: (delayMs: number, callback: () => void) => {
      waits.push({ delayMs, callback });
      onWait();
      return { cancel: () => waits.pop() };
    },
  } as unknown as Clock;
  const waiting = (): Promise<void> => new Promise((resolve) => (onWait = resolve));
  const report: BackupReport = { file: undefined, reason: undefined, revision: 7, totalBytes: 100, removed: 0 };
  const outcomes = [Promise.reject(new Error("disk full")), Promise.resolve(report)];
  const metrics = new MemberMetrics({ extensive: false });
  const lines: string[] = [];
  const schedule = new BackupSchedule({
    clock,
    metrics,
    logger: { log: (level, message) => lines.push(`${level}: ${message}`) },
    intervalMs: 3_600_000,
    take: () => outcomes.shift() ?? new Promise(() => {}),
  });
  const failed = waiting();
  schedule.start();
  await failed;
  expect(metrics.backup).toEqual({ lastSuccessSeconds: 0, revision: 0, bytes: 0, failures: 1 });
  expect(lines).toEqual(["error: failed to take a backup"]);
  const succeeded = waiting();
  waits[0]?.callback();
  await succeeded;
  expect(metrics.backup).toEqual({ lastSuccessSeconds: 5, revision: 7, bytes: 100, failures: 1 });
  expect(waits.map(({ delayMs }) => delayMs)).toEqual([60_000, 3_600_000]);
  await schedule.stop();
  expect(waits.length).toBe(1);
});
