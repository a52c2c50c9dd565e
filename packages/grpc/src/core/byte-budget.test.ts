import { expect, test } from "vitest";
import { ByteBudget } from "./byte-budget.js";

test("a full budget refuses only the growth of large requests, until one of them ends", () => {
  const budget = new ByteBudget({ bytesMax: 100, smallBytesMax: 10 });
  expect([budget.take(50), budget.take(5), budget.resize(5, 500)]).toEqual([true, true, true]);
  expect([budget.take(11), budget.resize(50, 51)]).toEqual([false, false]);
  expect([budget.take(10), budget.resize(50, 40)]).toEqual([true, true]);
  budget.release(10);
  budget.release(500);
  expect([budget.take(59), budget.take(11), budget.take(11)]).toEqual([true, true, false]);
});
