import { expect, test } from "vitest";
import { CompactionDelay } from "./compaction-delay.js";

const gibibyte = 2 ** 30;
const late = 50;

/** The compactions have begun at time 0, on a member that was calm then. */
function setUp(dataBytes = 16 * gibibyte) {
  const state = { nowMs: 0, dataBytes, roomBytes: Number.POSITIVE_INFINITY };
  const delay = new CompactionDelay({
    now: () => state.nowMs,
    dataBytes: () => state.dataBytes,
    hasRoomFor: (bytes) => bytes <= state.roomBytes,
  });
  expect(delay.shouldWait(late - 1)).toBe(false);
  return { state, delay };
}

test("a compaction waits until no timer has been late for a second", () => {
  const { state, delay } = setUp();
  expect(delay.shouldWait(late)).toBe(true);
  state.nowMs = 999;
  expect(delay.shouldWait(0)).toBe(true);
  state.nowMs = 1000;
  expect(delay.shouldWait(0)).toBe(false);
});

test("the compaction of a small database never waits", () => {
  expect(setUp(gibibyte - 1).delay.shouldWait(late)).toBe(false);
});

test.each([
  [0, 1],
  [150, 0.5],
  [225, 0.25],
])("after %i s it waits only while 16 GiB have grown by less than %d GiB", (seconds, growth) => {
  const { state, delay } = setUp();
  state.nowMs = seconds * 1000;
  state.dataBytes += growth * gibibyte - 1;
  expect(delay.shouldWait(late)).toBe(true);
  state.dataBytes++;
  expect(delay.shouldWait(late)).toBe(false);
});

test("after five minutes it waits no more, although the data have shrunk, but the next one does", () => {
  const { state, delay } = setUp();
  state.nowMs = 300_000;
  state.dataBytes -= gibibyte;
  expect(delay.shouldWait(late)).toBe(false);
  delay.compactionsEnded();
  expect(delay.shouldWait(late)).toBe(true);
});

test("it waits only if there is room for twice the growth", () => {
  const { state, delay } = setUp();
  state.roomBytes = 2 * gibibyte;
  expect(delay.shouldWait(late)).toBe(true);
  state.roomBytes--;
  expect(delay.shouldWait(late)).toBe(false);
});

test("it does not wait while a client waits for it", () => {
  const { delay } = setUp();
  delay.awaited();
  expect(delay.shouldWait(late)).toBe(false);
  delay.compactionsEnded();
  expect(delay.shouldWait(late)).toBe(true);
});
