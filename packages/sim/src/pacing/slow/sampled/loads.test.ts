/** Each row has a load of the model, what it needs, and the range of each of its figures. */

import { expect, inject, test } from "vitest";
import { loads } from "../../loads.js";

const atLeast = (least) => [least, Number.POSITIVE_INFINITY];
const atMost = (most) => [0, most];
const none = atMost(0);
const calm = { lightFailures: none, laterFailures: none };

const rows = [
  ["surge of updates", "the overload rule", { goodput: atLeast(80), wasted: atMost(15), ...calm }],
  ["surge of updates through a follower", "refusals before the body", { goodput: atLeast(58), ...calm }],
  ["surge of updates through the leader", "the same", { goodput: atLeast(55), ...calm }],
  ["surge of updates, 5x once", "the overload rule", { goodput: atLeast(80), ...calm }],
  ["surge of updates, 5x", "admitting ever fewer unread calls", { goodput: atLeast(25), ...calm }],
  ["surge of updates, closed", "late refusals", { goodput: atLeast(75), ...calm }],
  ["surge of updates on 300 connections", "the lag of input", { goodput: atLeast(50), laterFailures: none }],
  ["surge of updates on a narrow disk", "noticing calls that expire in the log", { goodput: atLeast(50) }],
  ["surge of grants", "the limit by the time of apply", { goodput: atLeast(45), ...calm }],
  ["surge of puts", "fair queues", calm],
  ["surge of pages", "the wait for unsent responses, and short first slices", { goodput: atLeast(30), ...calm }],
  ["surge of gets", "the lane of light connections", calm],
  ["surge of sign-ins", "the overload rule", { goodput: atLeast(90), ...calm }],
  ["surge of connections", "the newest handshake first", { goodput: atLeast(60), ...calm }],
  ["surge of all kinds", "the pauses of password threads", { lightFailures: atMost(5), laterFailures: none }],
  ["fairness beside small puts", "room beside the write limit", { share: atLeast(90), putMs: atMost(15) }],
  ["fairness beside small puts on 200 connections", "the lane of light connections", { putMs: atMost(30) }],
  ["fairness beside large puts", "a limit that follows the latency", { share: atLeast(80), putMs: atMost(45) }],
  [
    "fairness beside large puts through a follower",
    "counting other members",
    { share: atLeast(70), putMs: atMost(45) },
  ],
  ["fairness beside large puts on a narrow disk", "a small limit", { share: atLeast(60), putMs: atMost(65) }],
  ["fairness beside puts between distant members", "the unloaded latency", { share: atLeast(70), putMs: atMost(150) }],
  ["fairness beside large lists", "the lanes of queues and sending", { share: atLeast(90), putMs: atMost(8) }],
  ["fairness beside gets", "the lanes of reading and sending", { share: atLeast(90), getMs: atMost(8) }],
  ["slow disk, 20 ms", "the unloaded latency", { failed: none, ms: atMost(25) }],
  ["slow disk, 120 ms", "the same", { failed: none, ms: atMost(120) }],
  ["slow disk, 120 ms, small puts", "the same", { failed: none, ms: atMost(130) }],
  ["slow disk, 120 ms, many puts", "a higher least rate on an idle member", { failed: none, ms: atMost(130) }],
  ["slow disk, 600 ms", "the least rate", { failed: none, ms: atMost(750) }],
  ["slow disk beside lists", "the least rate", { failed: none, ms: atMost(150) }],
  ["saturated with small puts", "a large limit without a greedy flow", { rate: atLeast(27_000) }],
  ["saturated with small puts of many flows", "the same", { rate: atLeast(26_000) }],
  ["saturated with large puts", "the same", { rate: atLeast(330) }],
  ["saturated with grants on a slow disk", "a larger limit on an idle member", { rate: atLeast(5000) }],
  ["burst of updates", "no refusal before a failure", { failures: none }],
  ["burst of grants", "the same", { failures: none }],
  ["burst of pages", "the same", { failures: none }],
  ["burst of connections", "the lane of accepts", { failures: none }],
  ["burst beside reconnecting clients", "the lane of handshakes", { failures: none, connections: atLeast(300) }],
  ["stall of 1.5 s", "no refusal before a failure", { refused: none, failedMs: none }],
  ["stall of 3 s", "telling a stall from an overload", { refused: none, failedMs: atMost(1500) }],
  ["newcomer", "a smaller limit for several writers", { ms: atMost(1000) }],
];

const sample =
  /^(surge of updates( through a follower)?|slow disk, (120|600) ms|fairness beside large puts|stall of 3 s)$/;

test.each(rows.filter(([name]) => inject("isFullCount") || sample.test(name)))(
  "%s needs %s",
  async (name, _mechanism, ranges) => {
    const figures = await loads[name](1);
    const isWithin = ([figure, [least, most]]) => figures[figure] >= least && figures[figure] <= most;
    expect(
      Object.entries(ranges).filter((range) => !isWithin(range)),
      JSON.stringify(figures),
    ).toEqual([]);
  },
);

test("every load has a row", () => {
  expect(rows.map(([name]) => name)).toEqual(Object.keys(loads));
});

test("a run is decided by its seed", async () => {
  const load = loads["slow disk, 120 ms"];
  expect(await load(2)).toEqual(await load(2));
});
