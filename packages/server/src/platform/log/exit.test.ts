import { expect, onTestFinished, test, vi } from "vitest";
import { flushLogs, logThreads, unflushedWriters, waitUntil } from "./exit.js";

/** Each reading of the clock is this much later than the one before. */
function advanceBy(seconds: number): void {
  let uptime = 0;
  const spy = vi.spyOn(process, "uptime").mockImplementation(() => (uptime += seconds));
  onTestFinished(() => spy.mockRestore());
}

test("a pause of the whole process does not use up the wait, but the wait still ends", () => {
  advanceBy(3);
  let polls = 0;
  expect(waitUntil(() => ++polls === 5, 2000)).toBe(true);
  expect(waitUntil(() => false, 2000)).toBe(false);
});

test("the last lines wait for a thread that takes three seconds to start", () => {
  advanceBy(0.05);
  const startsAt = process.uptime() + 3;
  let hasStarted = false;
  let isWritten = false;
  const isStarting = (): boolean => {
    hasStarted = process.uptime() > startsAt;
    return !hasStarted;
  };
  const flush = (): boolean => {
    isWritten = hasStarted;
    return isWritten;
  };
  const [thread, writer] = [{ close: () => {}, isWorking: () => false, isStarting }, { flush }];
  logThreads.add(thread);
  unflushedWriters.add(writer);
  flushLogs();
  logThreads.delete(thread);
  unflushedWriters.delete(writer);
  expect(isWritten).toBe(true);
});
