import { expect, test, vi } from "vitest";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { BackupShipper } from "./backup-shipper.js";

const upToDate = { appliedIndex: 1, raftStatus: () => ({ hardState: { commit: 1 } }) };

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
  new BackupShipper({
    member: { ...upToDate, clock, logger: new FakeLogger(), metrics, isLeader: true, onLeaderChange: () => {} },
    create,
  }).start();
  now = 5000;
  listener.caughtUp(clock.wallTime() - 500, 7, 500);
  [now, offsetMs] = [75_000, offsetMs + stepMs];
  tick();
  expect(metrics.backup.lagSeconds).toBe(70.5);
});

test.each([
  ["a leader that uploads nothing", { isLeader: true, uploads: false }, [60, 120]],
  ["a leader that keeps up", { isLeader: true, uploads: true }, []],
  ["a leader whose store fails", { isLeader: true, uploads: false, fails: true }, []],
  ["a follower", { isLeader: false, uploads: false }, []],
])("the lags that %s logs", async (_, { isLeader, uploads, fails }, expected) => {
  const [clock, log, metrics] = [new FakeClock(), vi.fn(), new MemberMetrics({ extensive: false })];
  const create = vi.fn(() => ({ start() {} }));
  new BackupShipper({
    member: { ...upToDate, clock, logger: { log }, metrics, isLeader, onLeaderChange() {} },
    create,
  }).start();
  for (let second = 0; second < 150; second++) {
    await clock.advance(1000);
    if (fails) create.mock.calls[0][0].failed(new Error("EIO"));
    if (uploads) create.mock.calls[0][0].caughtUp(1000, 7);
  }
  expect(log.mock.calls.filter(([level]) => level === "warn")).toEqual(
    expected.map((lag) => ["warn", "the continuous backup is behind", { "lag-seconds": lag }]),
  );
});

test("a member stops although its last shipment and the closing of the store fail", async () => {
  const metrics = new MemberMetrics({ extensive: false });
  const member = {
    ...upToDate,
    clock: new FakeClock(),
    logger: new FakeLogger(),
    metrics,
    isLeader: true,
    onLeaderChange() {},
  };
  const fail = () => Promise.reject(new Error("EIO"));
  const shipper = new BackupShipper({ member, create: () => ({ start() {}, finish: fail }), close: fail });
  shipper.start();
  await shipper.stop();
  expect([metrics.backup.failures, member.logger.at("error")]).toEqual([2, ["failed to take a backup: EIO"]]);
});

const wrapped = (fields) => new Error("cannot list s3://secret", { cause: Object.assign(new Error("secret"), fields) });

test.each([
  [Object.assign(new Error("ENOSPC: /secret"), { code: "ENOSPC" }), "ENOSPC"],
  [wrapped({ code: "ECONNREFUSED" }), "ECONNREFUSED"],
  [wrapped({ name: "InvalidAccessKeyId" }), "InvalidAccessKeyId"],
  [wrapped({ name: "BackupError", message: "no response within 40 s" }), "ETIMEDOUT"],
  [wrapped({ name: "key AKIA0123 is unknown" }), undefined],
  [wrapped({}), undefined],
  ["secret", undefined],
])("the report has only the code of a failure, until the backup has caught up: %s", (error, errorCode) => {
  const metrics = new MemberMetrics({ extensive: false });
  const member = {
    ...upToDate,
    clock: new FakeClock(),
    logger: new FakeLogger(),
    metrics,
    isLeader: true,
    onLeaderChange() {},
  };
  const create = vi.fn(() => ({ start() {} }));
  new BackupShipper({ member, create }).start();
  const [[listener]] = create.mock.calls;
  listener.failed(error);
  listener.doubted("cannot list s3://secret");
  expect(metrics.backupState).toEqual({ kind: "continuous", isFailing: true, errorCode });
  listener.doubted(undefined);
  listener.caughtUp(1000, 7);
  expect(metrics.backupState).toEqual({ kind: "continuous", isFailing: false });
});

test("the lag counts from the commit of what the leader has not applied", async () => {
  const [clock, metrics] = [new FakeClock(), new MemberMetrics({ extensive: false })];
  const hardState = { commit: 1 };
  const member = { clock, logger: new FakeLogger(), metrics, isLeader: true, onLeaderChange() {}, appliedIndex: 1 };
  const create = vi.fn(() => ({ start() {} }));
  new BackupShipper({ member: Object.assign(member, { raftStatus: () => ({ hardState }) }), create }).start();
  const shipAfterASecond = async () => {
    hardState.commit++;
    await clock.advance(1000);
    create.mock.calls[0][0].caughtUp(1000, 7, 300);
    return metrics.backup.lagSeconds;
  };
  for (let second = 0; second < 17; second++) await shipAfterASecond();
  expect(await shipAfterASecond()).toBe(17.3);
  member.appliedIndex = 100;
  await shipAfterASecond();
  expect(await shipAfterASecond()).toBe(0.3);
});
