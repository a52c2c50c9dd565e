import { describe, expect, test } from "vitest";
import { Pauses, takeovers } from "./leader-preference.js";
import { cutOffFellow, dissatisfiedQuorum, WaitWindow } from "./takeover-rules.js";

const calm = { term: 2, leader: 1n, waitMs: 0, delayMs: 5, isWaiting: false, isCutOff: false, isBusy: false };
const waiting = { ...calm, waitMs: 800, isWaiting: true };
const probes = (times) => times.map((ms, i) => ({ sentAtMs: 10_000 - 200 * (times.length - i), ms }));
const fellow = (report, more = {}) => ({
  id: 3n,
  report,
  roundTrips: probes(Array(14).fill(2)),
  isHeard: true,
  ...more,
});
const situation = (own, fellows, more = {}) => ({
  ...{ nowMs: 10_000, heartbeatMs: 100, electionTimeoutMs: 1000, own, fellows, leaderBusyAtMs: 7000 },
  ...more,
});

describe("a follower's waits", () => {
  function windowOf(waits, idleMs = 100) {
    const window = new WaitWindow(100);
    for (const waitMs of waits) window.add({ idleMs, waitMs, delayMs: idleMs - 100, silenceMs: 0, receivedBytes: 0 });
    return window;
  }

  test("count once 12 of 30 are long", () => {
    expect([11, 12].map((count) => windowOf(Array(count).fill(500)).waitMs(0))).toEqual([0, 500]);
    expect(windowOf([...Array(12).fill(500), ...Array(19).fill(0)]).waitMs(0)).toBe(0);
  });

  test("are long above two heartbeat intervals", () => {
    const windows = [[], Array(12).fill(200), Array(12).fill(201)].map((waits) => windowOf(waits));
    expect(windows.map((window) => window.isLongNow(0))).toEqual([false, false, true]);
    expect(windows.map((window) => window.waitMs(0))).toEqual([0, 0, 201]);
  });

  test("are the mean of the longest 12 of the last 30", () => {
    expect(windowOf([...Array(6).fill(400), ...Array(18).fill(0), ...Array(6).fill(600)]).waitMs(0)).toBe(500);
  });

  test("leave out what distance explains", () => {
    expect([100, 300].map((distanceMs) => windowOf(Array(30).fill(800)).waitMs(distanceMs))).toEqual([500, 0]);
  });

  test("are its own delay if it has missed its ticks", () => {
    const window = windowOf(Array(30).fill(700), 700);
    expect([window.waitMs(0), window.delayMs]).toEqual([0, 600]);
  });
});

describe("a dissatisfied quorum", () => {
  test("is two followers of three voters, or three of five", () => {
    expect(dissatisfiedQuorum(situation(waiting, [fellow(waiting)]))).toHaveLength(1);
    expect(dissatisfiedQuorum(situation(waiting, [fellow(waiting), fellow(waiting), fellow(calm)]))).toHaveLength(2);
    expect(dissatisfiedQuorum(situation(waiting, [fellow(waiting), fellow(calm), fellow(calm)]))).toBeUndefined();
  });

  test.each([
    ["this follower is served", calm, fellow(waiting)],
    ["the other is Go etcd", waiting, fellow(undefined)],
    ["the other reports on another term", waiting, fellow({ ...waiting, term: 1 })],
    ["this follower is slow itself", { ...waiting, delayMs: 193 }, fellow(waiting)],
    ["the other is slow itself", waiting, fellow({ ...waiting, delayMs: 200 })],
    ["the link between them is slow", waiting, fellow(waiting, { roundTrips: probes([2, 2, 600]) })],
    ["a probe has just failed", waiting, fellow(waiting, { roundTrips: probes([2, 2]) })],
    [
      "both are slow and have waited long",
      { ...waiting, waitMs: 9000 },
      fellow({ ...waiting, waitMs: 9000, delayMs: 600 }),
    ],
  ])("does not exist if %s", (_, own, other) => {
    expect(dissatisfiedQuorum(situation(own, [other]))).toBeUndefined();
  });

  test("is more than half of four voters", () => {
    expect(dissatisfiedQuorum(situation(waiting, [fellow(waiting), fellow(calm)]))).toBeUndefined();
  });

  test.each([[[189, 189, 189]], [[900, 2, 2, 2]]])("goes by the mean of the last three probes of %j", (times) => {
    expect(dissatisfiedQuorum(situation(waiting, [fellow(waiting, { roundTrips: probes(times) })]))).toHaveLength(1);
  });

  test("waits five election timeouts for a leader that copies its database", () => {
    const after = (waitMs) =>
      dissatisfiedQuorum(situation({ ...waiting, waitMs }, [fellow(waiting)], { leaderBusyAtMs: 7001 }));
    expect([after(5000), after(5001)?.length]).toEqual([undefined, 1]);
  });
});

describe("a fellow that is cut off", () => {
  const cutOff = { ...waiting, isCutOff: true };

  test("is helped by a follower that reaches everybody", () => {
    expect(cutOffFellow(situation(calm, [fellow(undefined), fellow(cutOff)]))?.report).toBe(cutOff);
  });

  test.each([
    ["it is far away", calm, probes([...Array(13).fill(300), 449])],
    ["it lost a packet long ago", calm, probes([205, ...Array(13).fill(2)])],
    ["its link has been steady for just long enough", calm, [{ sentAtMs: 7500, ms: 2 }]],
    ["this follower is a little slow", { ...calm, delayMs: 250 }, probes(Array(14).fill(2))],
  ])("is also helped if %s", (_, own, roundTrips) => {
    expect(cutOffFellow(situation(own, [fellow(cutOff, { roundTrips })]))?.report).toBe(cutOff);
  });

  test.each([
    ["it reaches the leader", calm, [fellow(waiting)]],
    ["its probes do not arrive here either", calm, [fellow(cutOff, { isHeard: false })]],
    ["it has only just come back", calm, [fellow(cutOff, { roundTrips: probes(Array(10).fill(2)) })]],
    ["it loses packets here too", calm, [fellow(cutOff, { roundTrips: probes([...Array(13).fill(2), 152]) })]],
    ["it has not waited for long", calm, [fellow({ ...cutOff, waitMs: 0 })]],
    ["this follower is slow", { ...calm, delayMs: 251 }, [fellow(cutOff)]],
    ["this follower waits too", waiting, [fellow(cutOff)]],
    ["this follower misses another voter", calm, [fellow(cutOff), fellow(calm, { roundTrips: [] })]],
  ])("is not helped if %s", (_, own, fellows) => {
    expect(cutOffFellow(situation(own, fellows))).toBeUndefined();
  });
});

test("ten minutes have at most two takeovers, and all voters learn of the pauses", () => {
  let pauses = new Pauses();
  let nowMs = 0;
  const lengths = Array.from({ length: 5 }, () => {
    const pauseMs = pauses.tookOver(1n, nowMs);
    const table = pauses.table(nowMs);
    pauses = new Pauses();
    pauses.merge(table, [1n], nowMs);
    expect(pauses.remainingMs(takeovers, nowMs)).toBe(pauseMs);
    expect(pauses.remainingMs(1n, nowMs)).toBeGreaterThanOrEqual(Math.max(pauseMs, 640_000));
    nowMs += pauseMs;
    return pauseMs / 1000;
  });
  expect(lengths).toEqual([10, 640, 1280, 2560, 5120]);
});
