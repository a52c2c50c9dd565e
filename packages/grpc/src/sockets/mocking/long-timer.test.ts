import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { setLongInterval, setLongTimeout } from "../long-timer.js";

vi.mock("../real-timers.js", () => ({
  setTimeout: (...args) => setTimeout(...args),
  clearTimeout: (timeout) => clearTimeout(timeout),
}));

const monthMs = 720 * 3_600_000;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("a timer of 30 days fires after 30 days, unless it is cancelled on the way", () => {
  const fired: string[] = [];
  setLongTimeout(() => fired.push("kept"), monthMs);
  const cancelled = setLongTimeout(() => fired.push("cancelled"), monthMs);
  vi.advanceTimersByTime(monthMs - 1);
  expect(fired).toEqual([]);
  cancelled.cancel();
  vi.advanceTimersByTime(1);
  expect(fired).toEqual(["kept"]);
});

test("an interval of 30 days repeats until its callback cancels it", () => {
  let count = 0;
  const timer = setLongInterval(() => ++count === 3 && timer.cancel(), monthMs);
  vi.advanceTimersByTime(2.5 * monthMs);
  expect(count).toBe(2);
  vi.advanceTimersByTime(10 * monthMs);
  expect(count).toBe(3);
});
