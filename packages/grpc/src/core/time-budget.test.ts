import { expect, test } from "vitest";
import { TimeBudget } from "./time-budget.js";

const shares = ["reading", "apply", "queues", "sending"];

function setUp({ heartbeatMs = 100, electionTimeoutMs = 1000 } = {}) {
  let nowMs = 0;
  const deferred = [];
  const defer = (callback) => deferred.push(callback);
  const budget = new TimeBudget({ now: () => nowMs, defer });
  budget.configure({ heartbeatMs, electionTimeoutMs });
  /** The busy shares take all that they may. Returns what each took. */
  const iterate = (otherMs, busy = shares) => {
    const taken = busy.map((share) => budget.leftMs(share));
    for (const [index, share] of busy.entries()) {
      budget.charge(share, taken[index]);
      nowMs += taken[index];
    }
    nowMs += otherMs;
    for (const callback of deferred.splice(0)) callback();
    return taken;
  };
  const settle = (otherMs, busy) => Array.from({ length: 20 }, () => iterate(otherMs, busy)).at(-1);
  return { budget, deferred, iterate, settle };
}

test.each([
  [0, 2],
  [18, 10],
  [58, 30],
  [1000, 40],
])("beside %i ms of other work, the queues get %i ms", (otherMs, ms) => {
  expect(setUp().settle(otherMs, ["queues"])).toEqual([ms]);
});

test.each([
  [1, [20, 30, 40, 10]],
  [0.5, [10, 30, 20, 5]],
  [0.01, [1, 30, 2, 0.5]],
])("a thread that runs for %d of its busy time has the shares %j", (share, ms) => {
  const { budget, settle } = setUp();
  budget.runningShare = () => 0.1;
  settle(1000);
  budget.runningShare = () => share;
  expect(settle(1000)).toEqual(ms);
});

test("the shares do not make each other grow, and shrink as soon as the other work ends", () => {
  const { iterate, settle } = setUp();
  const alone = settle(0);
  expect(alone).toEqual([20, 18, 18, 10]);
  expect(settle(1000)).toEqual([20, 30, 40, 10]);
  iterate(0);
  expect(iterate(0)).toEqual(alone);
});

test.each([
  [100, 1000, 100],
  [100, 500, 50],
  [50, 5000, 50],
  [10, 100, 20],
  [1, 5, 20],
  [10_000, 50_000, 5000],
])("heartbeats of %i ms and elections after %i ms give a cap of %i ms", (heartbeatMs, electionTimeoutMs, capMs) => {
  const taken = setUp({ heartbeatMs, electionTimeoutMs }).settle(1e6);
  expect(taken.reduce((sum, ms) => sum + ms)).toBe(capMs);
});

test("a calm loop costs no callback, and a busy one none after its work has ended", () => {
  const { budget, deferred, iterate, settle } = setUp();
  budget.charge("apply", 9);
  expect(deferred).toEqual([]);
  settle(1000);
  iterate(0, []);
  expect([deferred, budget.leftMs("apply")]).toEqual([[], 10]);
});

test("a member's turn gets the minimum although another member has used up the share", () => {
  const { budget } = setUp();
  budget.charge("apply", 50);
  expect(budget.turnMs("apply")).toBe(10);
});
