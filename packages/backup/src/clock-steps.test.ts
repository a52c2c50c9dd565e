import fc from "fast-check";
import { expect, test } from "vitest";
import { believableAt, candidatesAt, withRaisedIndexes } from "./clock-steps.js";

const minute = 60_000;
/** Revisions from 1 on, at these minutes. A string is the time in a file's name. */
const stampsOf = (minutes) =>
  minutes.map((at, i) => ({ timeMs: at * minute, index: i + 1, revision: i + 1, isOfFile: typeof at === "string" }));
const revisionsAt = (minutes, at) => candidatesAt(stampsOf(minutes), at * minute).map(({ revision }) => revision);

test.each([
  ["at the last change before the step", [10, 60, 50], 60, [2, 3]],
  ["soon after it", [10, 60, 50], 62, [2, 3]],
  ["that the clock has shown twice", [10, 60, 50, 70], 55, [1, 3]],
  ["before the step", [10, 60, 50], 40, [1]],
  ["that the clock has shown before the first backup, and again", [60, 50, 70], 55, [1, 2]],
  ["that the clock has shown between two steps, before a change", [600, 60, 50], 59, [2, 3]],
  ["long before a first backup whose clock was far ahead", [6000, 50, 70], 55, [2]],
  ["long after the step", [10, 60, 50, 90], 100, [4]],
  ["after a step between two files", ["10", "60", "50"], 60, [2, 3]],
  ["within a file that was dated late", [10, "12", 11, 13], 12, [3]],
  ["a day after the clock was in 1970", [3e7, 1, 3e7 + 5], 3e7 + 1440, [3]],
])("a time %s", (_, minutes, at, revisions) => expect(revisionsAt(minutes, at)).toEqual(revisions));

test("a file beside the chain is not believed when it is dated before what it follows", () => {
  const isBelievable = believableAt(stampsOf([10, 20, 30, "5"]), 15 * minute);
  const file = (index, at) => isBelievable({ index, revision: index, timeMs: at * minute });
  expect([file(1, 0), file(3, 0), file(3, 30), file(4, 5)]).toEqual([true, false, true, true]);
});

test("a step between polled revisions is still found", () => {
  const stamps = withRaisedIndexes(stampsOf([10, 60, 50, 70]), []);
  expect(candidatesAt(stamps, 55 * minute).map(({ revision }) => revision)).toEqual([1, 3]);
});

test("a clock that never goes back leaves one candidate", () => {
  const property = fc.property(fc.array(fc.nat(100), { minLength: 1 }), fc.nat(100), (minutes, at) => {
    const count = minutes.filter((each) => each <= at).length;
    expect(
      revisionsAt(
        minutes.toSorted((a, b) => a - b),
        at,
      ),
    ).toEqual(count === 0 ? [] : [count]);
  });
  fc.assert(property, { seed: 1 });
});
