import { expect, test } from "vitest";
import { report } from "../../bench/wide/report.js";

const usages = (ours, peer, more = {}) => ({
  ours: { cpuMs: ours, wallMs: ours, ...more },
  peer: peer && { cpuMs: peer, wallMs: peer, peakBytes: 1e6 },
});
const result = (group, name, large, { small = undefined, ...targets } = {}) => ({
  row: { group, name, targets },
  small,
  large,
});
const emptyNodeMs = 30;

test("the mean is geometric, and has only the server's rows", () => {
  const rows = [
    result("grpc", "a", usages(10, 100)),
    result("json", "b", usages(160, 100)),
    result("sdk", "c", usages(2, 1)),
  ];
  const { text, isMet } = report(rows, emptyNodeMs);
  expect(text).toContain("(grpc and json; at most 0.5): 0.40");
  expect(text.match(/^\| \w+: \w/gm)).toEqual(["| sdk: c", "| json: b", "| grpc: a"]);
  expect(isMet).toBe(true);
  expect(report(rows.slice(1), emptyNodeMs).isMet).toBe(false);
});

test.each([
  ["CPU ≤ 2", usages(201, 100), {}],
  ["CPU ≤ 1.5", usages(151, 100), { cpu: 1.5 }],
  ["wall ≤ 1", usages(101, 100), { wall: 1 }],
  ["memory ≤ 1", usages(1, 100, { peakBytes: 2e6 }), { memory: 1 }],
  ["growth ≤ 15", usages(160, undefined), { small: usages(10, undefined) }],
  ["wall ≤ 2 × empty Node", usages(61, 100), { isStart: true }],
  ['CPU ≤ that of "plain"', usages(120, 100), { noMoreThan: "plain" }],
])("a row misses the target %s", (target, large, more) => {
  const { text, isMet } = report(
    [result("sdk", "plain", usages(100, 100)), result("sdk", "a", large, more)],
    emptyNodeMs,
  );
  expect(text).toContain(`| ${target} `);
  expect(isMet).toBe(false);
});
