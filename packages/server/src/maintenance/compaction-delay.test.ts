import { expect, test, vi } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { CompactionDelay } from "./compaction-delay.js";

const gibibyte = 2 ** 30;

/** The compactions have begun at time 0, on a member that was calm then. */
function setUp(dataBytes = 16 * gibibyte) {
  const state = { nowMs: 0, isShortOfCpu: false, dataBytes, roomBytes: Number.POSITIVE_INFINITY };
  const timers = new FakeClock();
  const log = vi.fn();
  const delay = new CompactionDelay({
    clock: {
      now: () => state.nowMs,
      isShortOfCpu: () => state.isShortOfCpu,
      setTimer: (ms, callback) => timers.setTimer(ms, callback),
    },
    logger: { log },
    dataBytes: () => state.dataBytes,
    hasRoomFor: (bytes) => bytes <= state.roomBytes,
  });
  expect(delay.shouldWait()).toBe(false);
  state.isShortOfCpu = true;
  return { state, delay, timers, log };
}

test("a compaction waits while the member is short of CPU time, and says so once", () => {
  const { state, delay, log } = setUp();
  expect(delay.shouldWait()).toBe(true);
  expect(delay.shouldWait()).toBe(true);
  state.isShortOfCpu = false;
  expect(delay.shouldWait()).toBe(false);
  expect(log).toHaveBeenCalledOnce();
});

test("the compaction of a small database never waits", () => {
  expect(setUp(gibibyte - 1).delay.shouldWait()).toBe(false);
});

test.each([
  [0, 1],
  [60, 0.5],
  [90, 0.25],
])("after %i s it waits only while 16 GiB have grown by less than %d GiB", (seconds, growth) => {
  const { state, delay } = setUp();
  state.nowMs = seconds * 1000;
  state.dataBytes += growth * gibibyte - 1;
  expect(delay.shouldWait()).toBe(true);
  state.dataBytes++;
  expect(delay.shouldWait()).toBe(false);
});

test("after two minutes it waits no more, although the data have shrunk, but the next one does", () => {
  const { state, delay } = setUp();
  state.nowMs = 120_000;
  state.dataBytes -= gibibyte;
  expect(delay.shouldWait()).toBe(false);
  delay.compactionsEnded();
  expect(delay.shouldWait()).toBe(true);
});

test("it waits only if there is room for twice the growth", () => {
  const { state, delay } = setUp();
  state.roomBytes = 2 * gibibyte;
  expect(delay.shouldWait()).toBe(true);
  state.roomBytes--;
  expect(delay.shouldWait()).toBe(false);
});

test("it does not wait while a client waits for it", () => {
  const { delay } = setUp();
  delay.awaited();
  expect(delay.shouldWait()).toBe(false);
  delay.compactionsEnded();
  expect(delay.shouldWait()).toBe(true);
});

test("a defragmentation does not wait for a compaction that has not waited, and keeps it from waiting", () => {
  const { delay } = setUp();
  expect([delay.finish(), delay.shouldWait()]).toEqual([undefined, false]);
});

test.each([
  ["until it ends", ({ delay }) => delay.compactionsEnded()],
  ["for a minute at most", ({ timers }) => timers.advance(1)],
])("a defragmentation waits for a compaction that has waited %s", async (_name, end) => {
  const { delay, timers } = setUp();
  delay.shouldWait();
  const resolved = vi.fn();
  void delay.finish().then(resolved);
  await timers.advance(59_999);
  expect([resolved.mock.calls.length, delay.shouldWait()]).toEqual([0, false]);
  await end({ delay, timers });
  await timers.advance(0);
  expect(resolved).toHaveBeenCalledOnce();
});
