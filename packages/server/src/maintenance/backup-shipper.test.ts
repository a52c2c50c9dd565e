import { expect, test } from "vitest";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { BackupShipper } from "./backup-shipper.js";

test.each([-600_000, 600_000])("the lag ignores a step of the clock by %i ms", (stepMs) => {
  let [now, offsetMs, tick, listener] = [0, 1e12, undefined, undefined];
  const clock = {
    now: () => now,
    wallTime: () => now + offsetMs,
    setTimer: (_, callback) => {
      tick = callback;
    },
  };
  const metrics = new MemberMetrics({ extensive: false });
  const create = (given) => {
    listener = given;
    return { start: () => {} };
  };
  new BackupShipper({ member: { clock, metrics, isLeader: true, onLeaderChange: () => {} }, create }).start();
  now = 5000;
  listener.caughtUp(clock.wallTime() - 500, 7, 500);
  [now, offsetMs] = [75_000, offsetMs + stepMs];
  tick();
  expect(metrics.backup.lagSeconds).toBe(70.5);
});
