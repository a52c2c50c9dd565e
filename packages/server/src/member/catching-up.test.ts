import { expect, test } from "vitest";
import { CatchingUp } from "./catching-up.js";

const during = (ms) => ms >= 10_000 && ms < 20_000;

test.each([
  ["a follower that keeps up", () => ({}), [0, 1, 2]],
  ["a follower that was cut off", (ms) => ({ hasLeader: ms < 18_000 || ms >= 20_000 }), [0, 1, 2, 18, 19, 20, 21, 22]],
  ["a follower that was suspended", (ms) => (during(ms) ? undefined : {}), [0, 1, 2, 20, 21, 22]],
  [
    "a follower whose apply stalls",
    (ms) => (during(ms) && ms < 14_000 ? { appliedIndex: 9999 } : {}),
    [0, 1, 2, 13, 14, 15, 16],
  ],
  ["a leader", (ms) => (during(ms) ? undefined : { isLeader: true }), []],
])("the seconds at which %s counts as catching up", (_, factsAt, expected) => {
  const [catchingUp, seconds] = [new CatchingUp(), []];
  for (let ms = 0; ms < 30_000; ms += 100) {
    const facts = factsAt(ms) && {
      hasLeader: true,
      isLeader: false,
      committedIndex: ms,
      appliedIndex: ms,
      ...factsAt(ms),
    };
    if (facts !== undefined && catchingUp.sample(facts, ms) && ms % 1000 === 0) seconds.push(ms / 1000);
  }
  expect(seconds).toEqual(expected);
});
