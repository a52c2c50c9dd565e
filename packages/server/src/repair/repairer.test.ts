import { describe, expect, test, vi } from "vitest";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { Repairer, RepairOverdueError } from "./repairer.js";

/**
 * Starts the repair of member 1. `peers` has the kind of each peer's response; an `unconfirmed` peer sends a copy if any
 * data will do. Member 2 leads, 4 is not in the member table, and 9 is a learner. A request for any data is recorded with a "?".
 */
function setUp(peers, { kind = "checksum", transferMs = 0, ...state } = {}) {
  const clock = new FakeClock();
  const [requests, times] = [[], []];
  const quarantine = {
    finding: "a bad row",
    refusesReads: true,
    data: { finding: { kind }, recordCopy: vi.fn() },
    stepDownIfAlone: vi.fn(),
    ...state,
  };
  const receive = async (pieces, _index, _rows, record) => {
    for await (const _ of pieces);
    if (transferMs > 0) await new Promise((resolve) => clock.setTimer(transferMs, resolve));
    record("repair");
  };
  const installer = {
    isPaused: false,
    pauseForCopy: () => {
      installer.isPaused = true;
      return { indexMin: 7, rows: "rows" };
    },
    resume: () => (installer.isPaused = false),
    obstacleTo: vi.fn(),
    installCopy: vi.fn(async () => (quarantine.finding = undefined)),
    files: { receive, discard: vi.fn(async () => {}), stop: vi.fn() },
  };
  const fetch = async ({ id }, { indexMin, needsConfirmed }, save) => {
    requests.push(needsConfirmed ? `${id}` : `${id}?`);
    times.push(clock.now());
    const response = peers[id] === "unconfirmed" && !needsConfirmed ? "copy" : peers[id];
    if (response === "copy" || response === "failed") await save([new Uint8Array(3)], indexMin + 1, { id });
    return { kind: response, index: indexMin + 1 };
  };
  const metrics = { walWriteBytes: 0, repair: { completed: 0, failures: 0, receivedBytes: 0, blocked: 0 } };
  const membership = { member: (id) => (id === 4n ? undefined : { isLearner: id === 9n }) };
  const member = { clock, installer, quarantine, metrics, membership, leader: 2n, logger: { log: vi.fn() } };
  const [failed, fetcher] = [vi.fn(() => void repairer.stop()), { fetch, abort: vi.fn() }];
  const repairer = new Repairer({
    member,
    fetcher,
    failed,
    peers: () => Object.keys(peers).map((id) => ({ id: BigInt(id) })),
  });
  const start = { outcome: "waits" };
  repairer.whenWhole().then(
    () => (start.outcome = "serves"),
    ({ message }) => (start.outcome = message),
  );
  repairer.start();
  const damageAgain = () => {
    quarantine.finding = "another bad row";
    quarantine.onFinding();
  };
  return { ...member, member, repairer, fetcher, failed, requests, times, start, damageAgain };
}

const gapsOf = (times) => times.slice(1).map((time, i) => time - times[i]);

describe("the choice of a copy", () => {
  test("a member without damage serves at once and requests nothing", async () => {
    const { requests, start } = setUp({ 2: "copy" }, { finding: undefined });
    await settle();
    expect([requests, start.outcome]).toEqual([[], "serves"]);
  });

  test("the followers take turns to be first, and the leader and the learners come after them", async () => {
    const { clock, requests } = setUp({ 2: "damaged", 3: "damaged", 4: "damaged", 5: "damaged", 9: "damaged" });
    await clock.advance(700);
    expect(requests.join("")).toBe(["34529", "45329", "53429", "34529"].join(""));
  });

  test.each([
    ["checksum", "copy", "copy", "3", "serves"],
    ["checksum", "failed", "copy", "3 2", "serves"],
    ["checksum", "unconfirmed", "copy", "3 2", "serves"],
    ["checksum", "unconfirmed", "damaged", "3 2 3?", "serves"],
    ["outvoted", "unconfirmed", "copy", "3 2", "serves"],
    ["outvoted", "unconfirmed", "unconfirmed", "3 2", "waits"],
  ])(
    "a member (%s) whose peers respond with %s and %s tries %s and %s",
    async (kind, follower, leader, ...expected) => {
      const { requests, start } = setUp({ 2: leader, 3: follower }, { kind });
      await settle();
      expect([requests.join(" "), start.outcome]).toEqual(expected);
    },
  );

  test("a leader that the member table still has as a learner gets one request", async () => {
    const { member, requests, damageAgain } = setUp({ 9: "damaged" }, { finding: undefined });
    member.leader = 9n;
    damageAgain();
    await settle();
    expect(requests).toEqual(["9"]);
  });

  test("the only voter takes no copy from a learner, and does not start if it cannot serve", async () => {
    const { requests, start } = setUp({ 9: "copy" }, { isOnlyVoter: true });
    await settle();
    expect([requests, start.outcome]).toEqual([[], expect.stringMatching(/^a bad row; /)]);
  });

  test.each([
    ["damaged", false, "no-healthy-peer", "serves", [1, 1]],
    ["damaged", true, "no-healthy-peer", "waits", [1, 1]],
    ["unsupported", true, "unsupported", "waits", [1, 1]],
    ["unavailable", true, "waiting", "waits", [0, 1]],
    ["failed", true, "waiting", "waits", [0, 0]],
  ])(
    "beside a damaged peer and one that is %s (reads refused: %s), the state is %s and the member %s",
    async (other, refusesReads, ...expected) => {
      const { clock, metrics, quarantine, repairer, start } = setUp({ 2: "damaged", 3: other }, { refusesReads });
      const blocked = [];
      for (const ms of [4999, 1]) {
        await clock.advance(ms);
        repairer.retryNow();
        await settle();
        blocked.push(metrics.repair.blocked);
      }
      expect([quarantine.repairState, start.outcome, blocked]).toEqual(expected);
    },
  );
});

describe("the installation", () => {
  test("apply is paused until the copy is recorded and installed", async () => {
    const { clock, installer, metrics, quarantine, damageAgain } = setUp({ 2: "copy" }, { transferMs: 10 });
    damageAgain();
    await settle();
    expect([installer.isPaused, quarantine.repairState, metrics.repair.blocked]).toEqual([true, "copying", 0]);
    await clock.advance(10);
    expect(quarantine.data.recordCopy.mock.calls).toEqual([["repair", { id: 2n }, { hasKeys: false }]]);
    expect(installer.installCopy.mock.calls).toEqual([[8, "rows"]]);
    expect([installer.isPaused, quarantine.repairState]).toEqual([false, undefined]);
    expect(metrics.repair).toEqual({ completed: 1, failures: 0, receivedBytes: 3, blocked: 0 });
  });

  test.each([
    ["the member leads", (member, holds) => (member.isLeader = holds)],
    [
      "the log lacks its last entry",
      (member, holds) => member.installer.obstacleTo.mockReturnValue(holds ? "behind" : undefined),
    ],
  ])("a copy waits while %s", async (_, set) => {
    const { clock, installer, member, requests, start } = setUp({ 2: "copy" });
    set(member, true);
    await clock.advance(200);
    expect(installer.installCopy).not.toHaveBeenCalled();
    set(member, false);
    await clock.advance(20);
    expect([requests, start.outcome]).toEqual([["2"], "serves"]);
  });

  test("a copy that the log has not reached after a minute is discarded", async () => {
    const { clock, installer, metrics, repairer } = setUp({ 2: "copy", 3: "unavailable" });
    installer.obstacleTo.mockReturnValue("behind");
    await settle();
    clock.now = () => 60_000;
    repairer.retryNow();
    await settle();
    expect(installer.installCopy).not.toHaveBeenCalled();
    expect(installer.files.discard).toHaveBeenCalledOnce();
    expect([installer.isPaused, metrics.repair.failures]).toEqual([false, 1]);
  });

  test("files that cannot be discarded do not stop the member", async () => {
    const { installer, failed, start } = setUp({ 2: "copy" });
    installer.files.discard.mockRejectedValue(new Error("EIO"));
    await settle();
    expect([failed.mock.calls, start.outcome]).toEqual([[], "serves"]);
  });

  test("a snapshot of the leader that arrives during the transfer wins", async () => {
    const { clock, installer, quarantine, requests, start } = setUp({ 2: "copy", 3: "copy" }, { transferMs: 10 });
    quarantine.finding = undefined;
    await clock.advance(10);
    expect([installer.installCopy.mock.calls, requests, start.outcome]).toEqual([[], ["3"], "serves"]);
  });
});

describe("retries", () => {
  test("damage that is found in a new copy leads to another copy", async () => {
    const { clock, installer, requests, start } = setUp({ 2: "copy" });
    installer.installCopy.mockResolvedValueOnce(undefined);
    await clock.advance(100);
    expect([requests, start.outcome]).toEqual([["2", "2"], "serves"]);
  });

  test.each([
    ["unavailable", 0, [100, 200, 400, 800, 1600, 3200, 5000, 5000]],
    ["failed", 1000, [2100, 2200]],
    ["failed", 310_000, [610_100]],
  ])("requests that end as %s after %i ms are %j ms apart", async (response, transferMs, gaps) => {
    const { clock, times } = setUp({ 2: response }, { transferMs });
    await clock.advance(gaps.reduce((sum, gap) => sum + gap));
    expect(gapsOf(times)).toEqual(gaps);
  });

  test("after three repairs each further one waits twice as long, until ten minutes pass without one", async () => {
    const { clock, quarantine, times, damageAgain } = setUp({ 2: "copy" }, { finding: undefined });
    await clock.advance(3_600_000);
    for (const [pauseMs, delayMs] of [
      [0, 0],
      [0, 0],
      [0, 0],
      [0, 1000],
      [0, 2000],
      [599_999, 4000],
      [600_000, 0],
    ]) {
      await clock.advance(pauseMs);
      damageAgain();
      await settle();
      expect(quarantine.repairState).toBe(delayMs > 0 ? "waiting" : undefined);
      await clock.advance(delayMs);
      expect(times.splice(0)).toEqual([clock.now()]);
    }
  });

  test("silent peers are reported after five seconds, and then once a minute", async () => {
    const { clock, logger, damageAgain } = setUp({ 2: "unavailable" }, { finding: undefined });
    await clock.advance(100_000);
    damageAgain();
    for (const [ms, count] of [
      [4999, 0],
      [55_000, 1],
      [10_000, 2],
    ]) {
      await clock.advance(ms);
      expect(logger.log).toHaveBeenCalledTimes(count);
    }
  });
});

describe("stopping", () => {
  test.each(["unavailable", "copy"])("a stop ends a repair whose peer responds with %s", async (response) => {
    const { installer, metrics, repairer, start } = setUp({ 2: response });
    installer.obstacleTo.mockReturnValue("behind");
    await settle();
    await repairer.stop();
    await settle();
    expect(installer.files.stop).toHaveBeenCalled();
    expect([start.outcome, metrics.repair.completed]).toEqual(["stopped before it was repaired", 0]);
  });

  test("a stop that comes with a copy waits for no timer", async () => {
    const { installer, repairer, start } = setUp({ 2: "copy" });
    installer.obstacleTo.mockImplementation(() => {
      void repairer.stop();
      return "behind";
    });
    await settle();
    expect(start.outcome).toBe("stopped before it was repaired");
  });

  test("no repair begins after a stop", async () => {
    const { repairer, requests, damageAgain } = setUp({ 2: "copy" }, { finding: undefined });
    await repairer.stop();
    damageAgain();
    await settle();
    expect(requests).toEqual([]);
  });

  test("an installation that fails stops the member", async () => {
    const { installer, failed } = setUp({ 2: "copy" });
    installer.installCopy.mockRejectedValue(new Error("EIO"));
    await settle();
    expect(failed.mock.calls).toEqual([[new Error("EIO")]]);
  });

  test("the member stops when it has appended more than 2 GiB while apply was paused", async () => {
    const { clock, installer, metrics, failed } = setUp({ 2: "copy" }, { transferMs: 60_000 });
    for (const [isPaused, bytes] of [
      [false, 2 ** 32],
      [true, 2 ** 30],
      [true, 2 ** 30],
      [true, 1],
    ]) {
      expect(failed).not.toHaveBeenCalled();
      installer.isPaused = isPaused;
      metrics.walWriteBytes += bytes;
      await clock.advance(1000);
    }
    expect(failed.mock.calls).toEqual([[expect.any(RepairOverdueError)]]);
  });
});

test("a stop without a repair leaves the receiving of snapshots alone", async () => {
  const { repairer, installer } = setUp({}, { finding: undefined });
  await repairer.stop();
  expect(installer.files.stop).not.toHaveBeenCalled();
});

test("a start waits for a second repair if damage is found just as the first one ends", async () => {
  const { logger, metrics, start, damageAgain } = setUp({ 2: "copy" });
  logger.log.mockImplementation((_, message) => {
    if (message === "repaired the database" && metrics.repair.completed === 1) damageAgain();
  });
  await settle();
  expect([metrics.repair.completed, start.outcome]).toEqual([2, "serves"]);
});
