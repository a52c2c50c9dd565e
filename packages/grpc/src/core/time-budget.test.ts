import { expect, test } from "vitest";
import { TimeBudget } from "./time-budget.js";

function setUp({ heartbeatMs = 100, electionTimeoutMs = 1000 } = {}) {
  let nowMs = 0;
  let usedMs = {};
  const deferred = [];
  const budget = new TimeBudget({ now: () => nowMs, defer: (callback) => deferred.push(callback) });
  budget.configure({ heartbeatMs, electionTimeoutMs });
  /** Work that never ends, in turns of half a millisecond. */
  const keepBusy = (...shares) => {
    for (const share of shares) {
      budget.wait(share, () => {
        nowMs += 0.5;
        usedMs[share] = (usedMs[share] ?? 0) + 0.5;
        budget.charge(share, 0.5);
        keepBusy(share);
      });
    }
  };
  /** Returns what each lane took. */
  const iterate = (otherMs = 0) => {
    usedMs = {};
    nowMs += otherMs;
    for (const callback of deferred.splice(0)) callback();
    return usedMs;
  };
  const settle = (otherMs) => Array.from({ length: 20 }, () => iterate(otherMs)).at(-1);
  return { budget, deferred, keepBusy, iterate, settle };
}

const usual = ["backlog", "apply", "queues", "sending"];

test.each([
  [0, 2],
  [18, 10],
  [58, 30],
  [1000, 40],
])("beside %i ms of other work, the queues get %i ms", (otherMs, ms) => {
  const { keepBusy, settle } = setUp();
  keepBusy("queues");
  expect(settle(otherMs)).toEqual({ queues: ms });
});

test.each([
  [1, [20, 30, 40, 10]],
  [0.5, [10, 30, 20, 5]],
  [0.01, [1, 30, 2, 0.5]],
])("a thread that runs for %d of its busy time has the shares %j", (share, ms) => {
  const { budget, keepBusy, settle } = setUp();
  keepBusy(...usual);
  budget.runningShare = () => 0.1;
  settle(1000);
  budget.runningShare = () => share;
  expect(Object.values(settle(1000))).toEqual(ms);
});

test("the shares do not make each other grow, and shrink as soon as the other work ends", () => {
  const { keepBusy, iterate, settle } = setUp();
  keepBusy(...usual);
  const alone = settle(0);
  expect(Object.values(alone)).toEqual([20, 18, 18, 10]);
  settle(1000);
  iterate();
  expect(iterate()).toEqual(alone);
});

test.each([
  [100, 1000, 100],
  [100, 500, 50],
  [50, 5000, 50],
  [10, 100, 20],
  [1, 5, 20],
  [10_000, 50_000, 5000],
])("heartbeats of %i ms and elections after %i ms give a cap of %i ms", (heartbeatMs, electionTimeoutMs, capMs) => {
  const { keepBusy, settle } = setUp({ heartbeatMs, electionTimeoutMs });
  keepBusy(...usual);
  expect(Object.values(settle(1e6)).reduce((sum, ms) => sum + ms)).toBe(capMs);
});

test("a calm loop costs no callback, and a busy one none after its work has ended", () => {
  const { budget, deferred, iterate } = setUp();
  budget.charge("reading", 0.9);
  expect(deferred).toEqual([]);
  budget.charge("apply", 50);
  iterate(1000);
  iterate();
  expect([deferred, budget.turnMs("apply")]).toEqual([[], 10]);
});

test("a member's turn gets the minimum although another member has used up the share", () => {
  const { budget } = setUp();
  budget.charge("apply", 50);
  expect(budget.turnMs("apply")).toBe(10);
});

test("work that ran at once and work that has waited take one share together, and nobody passes those that wait", () => {
  const { budget, keepBusy, iterate } = setUp();
  budget.charge("reading", 6);
  expect(budget.admits("reading")).toBe(true);
  keepBusy("reading");
  expect([budget.admits("reading"), budget.admits("backlog")]).toEqual([false, true]);
  expect([iterate(), iterate()]).toEqual([{ reading: 4 }, { reading: 10 }]);
});

test("a turn that throws costs the others nothing", () => {
  const { budget, keepBusy, iterate } = setUp();
  budget.wait("reading", () => expect.unreachable("a bug"));
  keepBusy("reading");
  expect(iterate).toThrow("a bug");
  expect(iterate()).toEqual({ reading: 10 });
});

test.each([
  [0.1, 8],
  [50, 334],
])("while 1,000 connections arrive in iterations of %d ms, a busy lane has its share %i times", (otherMs, times) => {
  const { budget, keepBusy, iterate } = setUp();
  keepBusy("reading");
  const taken = Array.from({ length: 1000 }, () => {
    budget.accepted();
    return iterate(otherMs).reading;
  });
  expect(taken.filter((ms) => ms === 10)).toHaveLength(times);
  iterate();
  expect([iterate(), iterate()]).toEqual([{ reading: 10 }, { reading: 10 }]);
});

test("apply does not get its minimum again between the accepts of a burst", () => {
  const { budget, iterate } = setUp();
  budget.charge("apply", 10);
  budget.accepted();
  iterate();
  expect(budget.turnMs("apply")).toBe(0);
  iterate();
  expect(budget.turnMs("apply")).toBe(10);
});
