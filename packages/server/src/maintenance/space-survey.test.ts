/** How often the database is read for the metrics of its prefixes, and what they tell then. */

import { StoreFixture } from "@etcd-ts/store/testing";
import { expect, test } from "vitest";
import type { Clock } from "../env.js";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { SpaceSurvey } from "./space-survey.js";

test("it takes a tenth of the time, rests after each reading, and begins again only after a change", () => {
  const store = new StoreFixture();
  for (let i = 0; i < 600; i++) store.put(`/registry/pods/${i}`, "x");
  store.put("caf\u00c3\u00a9/a", "x");
  let timer = { delayMs: 0, callback: (): void => {} };
  let nowMs = 0;
  const clock = {
    // Whoever looks twice finds that five milliseconds have passed.
    now: () => (nowMs += 5),
    wallTime: () => 7000,
    setTimer: (delayMs: number, callback: () => void) => {
      timer = { delayMs, callback };
      return { cancel: () => {} };
    },
  } as unknown as Clock;
  const metrics = new MemberMetrics({ extensive: false });
  const survey = new SpaceSurvey({ clock, metrics, mvcc: store.mvcc }, 1);
  const delayAfter = (step: () => void): number => {
    step();
    return timer.delayMs;
  };
  const keys = (): unknown => [...metrics.prefixes.keys.cells()].map(({ labels, value }) => [...labels, value]);

  expect(delayAfter(() => survey.start())).toBe(45);
  expect(delayAfter(timer.callback)).toBe(45);
  expect(keys()).toEqual([]);
  expect(delayAfter(timer.callback)).toBe(10_000);
  expect(keys()).toEqual([["/registry/pods/", 600]]);
  expect(metrics.prefixes.measuredSeconds).toBe(7);

  const { prefixes } = metrics;
  expect(delayAfter(timer.callback)).toBe(10_000);
  expect(metrics.prefixes).toBe(prefixes);

  store.deleteRange("/", "0");
  store.put("caf\u00c3\u00a9/a", "x");
  store.compact(store.mvcc.currentRevision());
  expect(delayAfter(timer.callback)).toBe(10_000);
  expect(keys()).toEqual([["caf\u00e9/", 1]]);
  survey.stop();
});
