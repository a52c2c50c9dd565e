import { expect, test } from "vitest";
import { rightLostBy } from "./rights.js";

const range = { start: "a", end: "b" };

test.each([
  ["READ", "READWRITE", "WRITE"],
  ["READ", "WRITE", "WRITE"],
  ["WRITE", "READWRITE", "READ"],
  ["WRITE", "READ", "READ"],
  ["READ", "READ", undefined],
  ["READWRITE", "WRITE", undefined],
])("granting %s over %s takes away %s, on the same range only", (type, held, lost) => {
  expect(rightLostBy({ type, range }, [{ type: held, range }])).toBe(lost);
  expect(rightLostBy({ type, range }, [{ type: held, range: { start: "a", end: "" } }])).toBeUndefined();
});
