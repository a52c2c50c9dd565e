import { expect, test } from "vitest";
import { BufferPool } from "./buffer-pool.js";

test("what is given is taken again, up to a limit", () => {
  const spares = new BufferPool<string>(2);
  expect(spares.take()).toBeUndefined();
  for (const item of ["a", "b", "c"]) spares.give(item);
  expect([spares.take(), spares.take(), spares.take()].sort()).toEqual(["a", "b", undefined]);
});

test("after a burst it keeps only as many items as are used at once", () => {
  const pool = new BufferPool<number>(16);
  for (let item = 0; item < 16; item++) pool.give(item);
  for (let i = 0; i < 100; i++) for (const item of [pool.take(), pool.take()]) pool.give(item);
  expect(Array.from({ length: 3 }, () => typeof pool.take())).toEqual(["number", "number", "undefined"]);
});
