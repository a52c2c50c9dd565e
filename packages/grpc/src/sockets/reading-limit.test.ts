import { setImmediate as iteration } from "node:timers/promises";
import { expect, test } from "vitest";
import { ReadingLimit } from "./reading-limit.js";

test.each([16_384, 50])("chunks of %d bytes are read for the cap, and again in the next iteration", async (bytes) => {
  const limit = new ReadingLimit({ capMs: 100 });
  let nowMs = 0;
  while (limit.admits(bytes, nowMs) && nowMs < 1000) nowMs++;
  expect(nowMs).toBeGreaterThanOrEqual(100);
  expect(nowMs).toBeLessThan(125);
  const resumed = [];
  for (const recentFrames of [900, 3, 40]) limit.wait({ recentFrames, resume: () => resumed.push(recentFrames) });
  await iteration();
  await iteration();
  expect(resumed).toEqual([3, 40, 900]);
  expect(limit.admits(bytes, nowMs)).toBe(true);
});
