import { expect, test } from "vitest";
import { Scrubber } from "./scrubber.js";

test("a pass follows the database's positions to the end, within the rate limit", async () => {
  let nowMs = 0;
  const timers = [];
  const setTimer = (delayMs, callback) => timers.push({ delayMs, callback });
  const clock = { setTimer, now: () => nowMs, wallTime: () => nowMs };
  const scrub = async (from = { table: 0 }, bytes) => ({
    next: from.table < 99 ? { table: from.table + 1 } : undefined,
    bytes,
  });
  const counts = { bytes: 0, lastCompletedSeconds: 0 };
  new Scrubber({ clock, counts, intervalMs: 60_000, database: () => ({ scrub }) }).start();
  for (let step = 0; step < 1000 && counts.lastCompletedSeconds === 0; step++) {
    const { delayMs, callback } = timers.pop();
    nowMs += delayMs;
    callback();
    await new Promise(setImmediate);
  }
  expect(counts).toEqual({ bytes: 100 * (512 << 10), lastCompletedSeconds: Math.floor(nowMs / 1000) });
  expect(counts.bytes / ((nowMs - 60_000) / 1000)).toBeLessThan(6.7e6);
});

test.each([
  [1, 80],
  [30, 270],
  [5000, 1000],
])("a step of %i ms is followed by a pause of %i ms", async (stepMs, pauseMs) => {
  let nowMs = 0;
  const timers = [];
  const clock = { now: () => nowMs, setTimer: (delayMs, callback) => timers.push({ delayMs, callback }) };
  const scrub = async () => {
    nowMs += stepMs;
    return { next: { table: 0, key: Uint8Array.of(1) }, bytes: 512 << 10 };
  };
  new Scrubber({ clock, counts: { bytes: 0 }, intervalMs: 60_000, database: () => ({ scrub }) }).start();
  timers.pop().callback();
  await new Promise(setImmediate);
  expect(timers.map(({ delayMs }) => delayMs)).toEqual([pauseMs]);
});
