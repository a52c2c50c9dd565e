import { expect, test } from "vitest";
import { jumpFrom } from "./recovery-jump.js";

const nowMs = Date.UTC(2020) + 180_000_000_000;
const small = { index: 90, term: 3, revision: 40 };

test("the latest plausible clock gives all three numbers", () => {
  expect(jumpFrom(small, [0, nowMs + 0.5, Date.UTC(2049), Number.NaN])).toEqual({
    revision: 1.8e14,
    index: 0.9e14,
    term: 1.8e8,
  });
});

test("a later recovery lands above an earlier one, whether or not it has seen that", () => {
  const first = jumpFrom(small, [nowMs]);
  const second = jumpFrom(first, [nowMs + 10_000]);
  const third = jumpFrom(small, [nowMs + 20_000]);
  expect([second.revision - first.revision, third.revision - second.revision]).toEqual([1e7, 1e7]);
  expect(third.index).toBeGreaterThan(second.index);
});

test("without a clock that is a second ahead, the numbers still rise", () => {
  const highest = { index: 1e14, term: 1.9e8, revision: 1.8e14 };
  expect(jumpFrom(highest, [nowMs + 999])).toEqual({ revision: 1.8e14 + 1e9, index: 1e14 + 1000, term: 1.9e8 + 1000 });
  expect(jumpFrom(small, [0]).revision).toBe(1e9 + 40);
});

test("no clock leads to more than the 15 digits that peers read", () => {
  for (let year = 1970; year < 2400; year++) expect(jumpFrom(small, [Date.UTC(year)]).revision).toBeLessThan(0.91e15);
});
