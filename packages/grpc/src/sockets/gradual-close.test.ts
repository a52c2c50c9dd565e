import { expect, test } from "vitest";
import { dueCount } from "./gradual-close.js";

/** The connections that are closed at each step of 7 s, the last of which closes the rest. */
function steps(openCount) {
  const closed = [];
  let open = openCount;
  for (let leftMs = 6900; leftMs > 0; leftMs -= 100) {
    closed.push(dueCount(open, leftMs));
    open -= closed.at(-1);
  }
  return [...closed, open];
}

test("a few connections stay until the end", () => {
  expect(steps(50)).toEqual([...Array(69).fill(0), 50]);
});

test("more are closed at the pace, and as late as that allows", () => {
  expect(steps(102)).toEqual([...Array(58).fill(0), 2, ...Array(10).fill(5), 50]);
});

test("too many for the pace are spread over the whole time", () => {
  expect(steps(6950)).toEqual([...Array(69).fill(100), 50]);
});
