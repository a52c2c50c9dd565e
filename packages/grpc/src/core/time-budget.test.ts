import { expect, test } from "vitest";
import { TimeBudget } from "./time-budget.js";

const shares = ["reading", "apply", "queues", "sending"];

function setUp({ isShortOfCpu = false, heartbeatMs = 100, electionTimeoutMs = 1000 } = {}) {
  let nowMs = 0;
  const deferred = [];
  const defer = (callback) => deferred.push(callback);
  const budget = new TimeBudget({ now: () => nowMs, defer, isShortOfCpu: () => isShortOfCpu });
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
  [0, false, 2],
  [18, false, 10],
  [58, false, 30],
  [1000, false, 40],
  [48, true, 25],
  [58, true, 60],
  [1000, true, 120],
])("beside %i ms of other work (short of CPU time: %s), the queues get %i ms", (otherMs, isShortOfCpu, ms) => {
  expect(setUp({ isShortOfCpu }).settle(otherMs, ["queues"])).toEqual([ms]);
});

test("the shares do not make each other grow, and shrink as soon as the other work ends", () => {
  const { iterate, settle } = setUp({ isShortOfCpu: true });
  const alone = settle(0);
  expect(alone).toEqual([20, 18, 18, 10]);
  expect(settle(1000)).toEqual([60, 90, 120, 30]);
  iterate(0);
  expect(iterate(0)).toEqual(alone);
});

test.each([
  [100, 1000, 100, 300],
  [100, 500, 100, 150],
  [50, 5000, 50, 1500],
  [10, 100, 20, 30],
  [1, 5, 20, 20],
  [10_000, 50_000, 10_000, 15_000],
])(
  "heartbeats of %i ms and elections after %i ms give caps of %i and %i ms",
  (heartbeatMs, electionTimeoutMs, ...caps) => {
    const sums = [false, true].map((isShortOfCpu) =>
      setUp({ heartbeatMs, electionTimeoutMs, isShortOfCpu })
        .settle(1e6)
        .reduce((sum, ms) => sum + ms),
    );
    expect(sums).toEqual(caps);
  },
);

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
