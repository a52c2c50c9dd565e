import { expect, test } from "vitest";
import { Ticker } from "../consensus/ticker.js";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { ProgressTimer } from "./progress-timer.js";

test.each([100, 500])("notifications keep their interval between ticks of %d ms", async (heartbeatMs) => {
  const clock = new FakeClock();
  const sentAtMs: number[] = [];
  const hub = { nextTickMs: () => (sentAtMs.at(-1) ?? 0) + 107, tick: (nowMs: number) => void sentAtMs.push(nowMs) };
  const timer = new ProgressTimer({ clock, hub, heartbeatMs, took() {} });
  const ticker = new Ticker(clock, heartbeatMs, () => timer.tick(clock.now()));
  ticker.start();
  timer.tick(0);
  await clock.advance(610);
  ticker.stop();
  timer.cancel();
  await clock.advance(1000);
  expect(sentAtMs).toEqual([107, 214, 321, 428, 535]);
});
