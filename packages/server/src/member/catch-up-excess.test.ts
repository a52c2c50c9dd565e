import { expect, test } from "vitest";
import { CatchUpExcess } from "./catch-up-excess.js";

test("an excess may pass until the compaction is committed, and for a minute at most", () => {
  let [nowMs, durableIndex] = [0, 5];
  const excess = new CatchUpExcess({ clock: { now: () => nowMs }, durableIndex: () => durableIndex });
  expect(excess.mayPass()).toBe(false);
  excess.compacting(7);
  durableIndex = 7;
  expect(excess.mayPass()).toBe(true);
  durableIndex = 8;
  expect(excess.mayPass()).toBe(false);
  excess.compacting(100);
  while (excess.mayPass()) nowMs += 1000;
  expect(nowMs).toBe(60_000);
  nowMs += 11_000;
  expect(excess.mayPass()).toBe(true);
});
