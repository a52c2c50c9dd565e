import { expect, test } from "vitest";
import { ApplyLimit } from "./apply-limit.js";

test("the limit follows the thread's share of a core at once, and counts that share only once", () => {
  const limit = new ApplyLimit(50);
  const apply = (ms) => {
    for (let i = 0; i < 400_000; i++) limit.applied(1000, ms);
  };
  const writesAt = (runningShare) => {
    limit.tick({ isIdleWithBacklog: false, runningShare });
    return Math.round(limit.bytes / 10_000) * 10;
  };
  apply(0.05);
  expect([writesAt(1), writesAt(0.1)]).toEqual([1000, 100]);
  apply(0.5);
  expect([writesAt(0.1), writesAt(1)]).toEqual([100, 1000]);
});
