import { expect, test } from "vitest";
import { backgroundPauseMs } from "./background-pause.js";

test.each([
  ["step", 10, 90],
  ["step", 5000, 1000],
  ["pass", 5000, 45_000],
  ["pass", 3_000_000, 3_600_000],
])("a %s of %i ms is followed by a pause of %i ms", (after, tookMs, pauseMs) => {
  expect(backgroundPauseMs(after, tookMs)).toBe(pauseMs);
});
