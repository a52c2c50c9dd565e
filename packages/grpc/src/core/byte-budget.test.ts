import { expect, test } from "vitest";
import { ByteBudget } from "./byte-budget.js";

test("a full budget refuses only large requests, until one of them ends", () => {
  const budget = new ByteBudget({ bytesMax: 100, smallBytesMax: 10 });
  expect([40, 500, 11, 10].map((bytes) => budget.take(bytes))).toEqual([true, true, false, true]);
  budget.release(10);
  budget.release(500);
  expect([budget.take(59), budget.take(11), budget.take(11)]).toEqual([true, true, false]);
});
