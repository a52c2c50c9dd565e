import { expect, test, vi } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { CompactionDelay } from "./compaction-delay.js";

function setUp() {
  const timers = new FakeClock();
  const delay = new CompactionDelay({ clock: timers, dataBytes: () => 1000, hasRoomFor: () => true });
  return { delay, timers };
}

test("a defragmentation does not wait for a compaction that has not waited", () => {
  const { delay } = setUp();
  delay.awaited();
  expect(delay.finish()).toBeUndefined();
});

test.each([
  ["until it ends", ({ delay }) => delay.compactionsEnded()],
  ["for a minute at most", ({ timers }) => timers.advance(1)],
])("a defragmentation waits for a compaction that has waited %s", async (_name, end) => {
  const { delay, timers } = setUp();
  expect(delay.mayWaitForWatchers()).toBe(true);
  const resolved = vi.fn();
  void delay.finish().then(resolved);
  await timers.advance(59_999);
  expect([resolved.mock.calls.length, delay.mayWaitForWatchers()]).toEqual([0, false]);
  await end({ delay, timers });
  await timers.advance(0);
  expect(resolved).toHaveBeenCalledOnce();
});
