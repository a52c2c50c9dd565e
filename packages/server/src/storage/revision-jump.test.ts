import { expect, test } from "vitest";
import { jumpFrom, revisionAbove } from "./revision-jump.js";

const nowMs = Date.UTC(2020) + 180_000_000_000;
const small = { index: 90, term: 3, revision: 40 };

test("the latest plausible clock gives all three numbers", () => {
  expect(jumpFrom(small, [0, nowMs + 0.5, Date.UTC(2052), Number.NaN])).toEqual({
    revision: 1.8e13,
    index: 0.9e13,
    term: 1.8e8,
  });
});

test("a later jump lands above an earlier one, whether or not it has seen that", () => {
  const first = jumpFrom(small, [nowMs]);
  const second = jumpFrom(first, [nowMs + 10_000]);
  const third = jumpFrom(small, [nowMs + 20_000]);
  expect([second.revision - first.revision, third.revision - second.revision]).toEqual([1e6, 1e6]);
  expect(third.index).toBeGreaterThan(second.index);
});

test.each([0, 999])("a clock that is %i ms ahead of the revision makes the jump of a second", (aheadMs) => {
  expect([1.8e13, 1.8e14].map((highest) => revisionAbove(highest, [nowMs + aheadMs]) - highest)).toEqual([1e5, 1e6]);
});

test("without a clock that is ahead, the numbers still rise", () => {
  const highest = { index: 1e13, term: 1.9e8, revision: 1.8e13 };
  expect(jumpFrom(highest, [nowMs - 1])).toEqual({ revision: 1.8e13 + 1e9, index: 1e13 + 1000, term: 1.9e8 + 1000 });
  expect([revisionAbove(40, [0]), revisionAbove(40, [])]).toEqual([1e9 + 40, 1e9 + 40]);
});

test("a revision of 15 digits goes on in microseconds", () => {
  expect(revisionAbove(1e14, [nowMs])).toBe(1.8e14);
});

test("no clock leads to more than the 14 digits that Lua prints, or the 15 that peers read", () => {
  for (let year = 1970; year < 2400; year++) {
    expect(revisionAbove(40, [Date.UTC(year)])).toBeLessThan(0.99e14);
    expect(revisionAbove(1e14, [Date.UTC(year)])).toBeLessThan(0.99e15);
  }
});
