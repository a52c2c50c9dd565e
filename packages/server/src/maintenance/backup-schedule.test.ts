/** When a member takes backups, and what it reports of them. */

import { expect, test } from "vitest";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { BackupSchedule } from "./backup-schedule.js";

const hour = 3_600_000;
const report = { file: undefined, reason: undefined, revision: 7, totalBytes: 100, removed: 0 };

/** Each backup ends as the next of `outcomes` does. */
function started(...outcomes) {
  const timers = new Set();
  const clock = {
    now: () => 0,
    wallTime: () => 5000,
    setTimer: (delayMs, callback) => {
      const timer = { delayMs, callback };
      timers.add(timer);
      return { cancel: () => timers.delete(timer) };
    },
  };
  const { backup } = new MemberMetrics({ extensive: false });
  const metrics = { backup };
  const lines = [];
  const schedule = new BackupSchedule({
    clock,
    metrics,
    logger: { log: (level, message) => lines.push(`${level}: ${message}`) },
    intervalMs: 2 * hour,
    take: () => outcomes.shift()(),
  });
  schedule.start();
  const delays = async () => {
    await new Promise((resolve) => setImmediate(resolve));
    return [...timers].map(({ delayMs }) => delayMs);
  };
  const fire = () => {
    const [timer] = timers;
    timers.delete(timer);
    timer.callback();
  };
  return { schedule, backup, metrics, lines, delays, fire };
}

test("a backup that fails is counted and tried again soon, one that succeeds followed after the interval", async () => {
  const { schedule, backup, lines, delays, fire } = started(
    () => Promise.reject(new Error("disk full")),
    () => Promise.resolve(report),
  );
  expect(await delays()).toEqual([60_000]);
  expect(backup).toEqual({ lagSeconds: 0, lastSuccessSeconds: 0, revision: 0, bytes: 0, failures: 1 });
  expect(lines).toEqual(["error: failed to take a backup"]);
  fire();
  expect(await delays()).toEqual([2 * hour]);
  expect(backup).toEqual({ lagSeconds: 0, lastSuccessSeconds: 5, revision: 7, bytes: 100, failures: 1 });
  await schedule.stop();
  expect(await delays()).toEqual([]);
});

test("a backup whose copy fails is a failure, although the directory has it", async () => {
  const { backup, delays } = started(() => Promise.reject(Object.assign(new Error("no bucket"), { backup: report })));
  expect(await delays()).toEqual([60_000]);
  expect(backup).toEqual({ lagSeconds: 0, lastSuccessSeconds: 0, revision: 7, bytes: 100, failures: 1 });
});

test("a backup without a quorum is no success, but a learner's is", async () => {
  const { backup, lines, delays, fire } = started(
    () => Promise.resolve({ ...report, source: { isCurrent: false, isLearner: false } }),
    () => Promise.resolve({ ...report, source: { isCurrent: false, isLearner: true } }),
  );
  expect(await delays()).toEqual([60_000]);
  expect(backup).toMatchObject({ lastSuccessSeconds: 0, revision: 7 });
  expect(lines).toEqual(["warn: backed up without a quorum; the cluster may have later revisions"]);
  fire();
  expect(await delays()).toEqual([2 * hour]);
  expect(backup.lastSuccessSeconds).toBe(5);
});

test("a backup that hangs in the file system is counted each hour", async () => {
  const { backup, delays, fire } = started(() => new Promise(() => {}));
  for (const failures of [1, 2]) {
    expect(await delays()).toEqual([hour]);
    fire();
    expect(backup.failures).toBe(failures);
  }
});

test("the report has the code of a failure until a backup succeeds", async () => {
  const { metrics, delays, fire } = started(
    () => Promise.reject(Object.assign(new Error("disk full"), { code: "ENOSPC" })),
    () => Promise.resolve(report),
  );
  await delays();
  expect(metrics.backupState.errorCode).toBe("ENOSPC");
  fire();
  await delays();
  expect(metrics.backupState.errorCode).toBeUndefined();
});
