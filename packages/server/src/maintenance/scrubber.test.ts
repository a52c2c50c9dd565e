import { expect, test } from "vitest";
import { type Database, tableNames } from "../database.js";
import type { Clock } from "../env.js";
import { BatchWriter } from "../storage/backend/batch.js";
import { MemoryDatabase } from "../storage/memory/memory-database.js";
import { Scrubber } from "./scrubber.js";

test.each([10, 5000, 300_000])("a pass reads each row of %i bytes once, within the rate limits", async (size) => {
  const database: Database = new MemoryDatabase(async () => {});
  const rows = size > 5000 ? 10 : 1000;
  const writer = new BatchWriter();
  for (let i = 0; i < rows; i++)
    writer.add(tableNames.indexOf("lease"), Uint8Array.of(i >> 8, i), new Uint8Array(size));
  await database.commit(writer.upTo(writer.place));

  let nowMs = 0;
  let next = (): void => {};
  const setTimer = (delayMs: number, callback: () => void) => {
    next = () => {
      nowMs += delayMs;
      callback();
    };
  };
  const clock = { setTimer, now: () => nowMs, wallTime: () => nowMs } as unknown as Clock;
  const counts = { bytes: 0, lastCompletedSeconds: 0 };
  new Scrubber({ clock, counts, intervalMs: 60_000, database: () => database }).start();
  for (let step = 0; step < 1000 && counts.lastCompletedSeconds === 0; step++) next();

  expect(counts).toEqual({ bytes: rows * (2 + size), lastCompletedSeconds: Math.floor(nowMs / 1000) });
  const seconds = (nowMs - 60_000) / 1000;
  expect(counts.bytes / seconds).toBeLessThan(6.6e6);
  expect(rows / seconds).toBeLessThan(12_500);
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
