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
  expect(steps(10)).toEqual([...Array(69).fill(0), 10]);
});

test("more are closed at the pace, and as late as that allows", () => {
  expect(steps(405)).toEqual([...Array(29).fill(0), 5, ...Array(40).fill(10)]);
});

test("too many for the pace are spread over the whole time", () => {
  expect(steps(7000)).toEqual(Array(70).fill(100));
});
