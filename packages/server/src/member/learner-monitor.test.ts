import { expect, test } from "vitest";
import { LearnerMonitor } from "./learner-monitor.js";
import { memberProbe } from "./probe.js";

function monitorOf(hasFlag = true) {
  const world = {
    nowMs: 0,
    isLearner: true as boolean | undefined,
    free: 1000,
    isOut: false,
    isNear: false,
    isCutOff: false,
    isOver: false,
    changes: 0,
  };
  const lines: string[] = [];
  const reads: ((refusal: "timeout" | undefined) => void)[] = [];
  const monitor = new LearnerMonitor({
    ...{ hasFlag, diskReserveBytes: 100, clock: { now: () => world.nowMs } },
    logger: { log: (_level, message) => void lines.push(message) },
    isLearner: () => world.isLearner,
    isCutOff: () => world.isCutOff,
    isOverQuota: () => world.isOver,
    isOutOfMemory: () => world.isOut,
    isNearlyOutOfMemory: () => world.isNear,
    diskFreeBytes: () => world.free,
    linearizableRead: (done) => void reads.push(done),
  });
  monitor.onChange(() => world.changes++);
  const after = (changes = {}) => {
    Object.assign(world, changes, { nowMs: world.nowMs + 1000 });
    monitor.tick(world.nowMs);
    return monitor.view;
  };
  return { monitor, world, lines, reads, after };
}

test("a replica stops serving below its reserve, and resumes well above it", () => {
  const { monitor, world, after } = monitorOf();
  expect([100, 99, 149, 150].map((free) => after({ free })?.shortage)).toEqual([undefined, "disk", "disk", undefined]);
  expect(world.changes).toBe(2);
  after({ isOut: true });
  expect([monitor.isServing, monitor.refusal]).toEqual([false, expect.stringContaining("short of memory")]);
  after({ isLearner: false });
  expect(monitor.refusal).toBeUndefined();
});

test("a replica stops serving at its memory quota, and resumes well below it", () => {
  const { after } = monitorOf();
  const steps = [{ isNear: true }, { isOut: true }, { isOut: false }, { isNear: false }];
  expect(steps.map((step) => after(step)?.shortage)).toEqual([undefined, "memory", "memory", undefined]);
});

test("a replica that is cut off starts no reads, and its lag grows", () => {
  const { reads, after } = monitorOf();
  after({ isCutOff: true });
  expect([after()?.lagSeconds, reads.length]).toEqual([1, 0]);
  expect([after({ isCutOff: false })?.lagSeconds, reads.length]).toEqual([2, 1]);
});

test("the readiness check of a replica that is cut off fails without a read", async () => {
  const { monitor, after } = monitorOf();
  const member = { learner: monitor, quarantine: {}, clock: { setTimer: () => ({ cancel: () => {} }) } };
  const probe = memberProbe({ ...member, linearizableRead: (done) => done(undefined) } as never);
  after({ isCutOff: true });
  expect(await probe.linearizableRead()).toBe("etcdserver: no leader");
  after({ isCutOff: false });
  expect(await probe.linearizableRead()).toBeUndefined();
});

test("the lag grows through failed reads, and is then the time of the last one", () => {
  const { world, reads, after } = monitorOf();
  after();
  expect([after()?.lagSeconds, reads.length]).toEqual([1, 1]);
  reads[0]!("timeout");
  expect(after()?.lagSeconds).toBe(2);
  world.nowMs += 30;
  reads[1]!(undefined);
  expect(after()?.lagSeconds).toBe(0.03);
});

test("a learner without the flag only warns of its quota, once", () => {
  const { monitor, lines, reads, after } = monitorOf(false);
  after({ free: 0, isOver: true });
  expect([after(), monitor.refusal, reads]).toEqual([undefined, undefined, []]);
  expect(lines).toEqual([expect.stringContaining("storage quota")]);
});

test("the flag gets one warning on a voter, and none before the member knows its role", () => {
  const { lines, after } = monitorOf();
  after({ isLearner: undefined });
  expect(lines).toEqual([]);
  after({ isLearner: false });
  after();
  expect(lines).toEqual([expect.stringContaining("--replica has no effect")]);
});
