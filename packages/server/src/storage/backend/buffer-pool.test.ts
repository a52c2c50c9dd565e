import { expect, test } from "vitest";
import { BufferPool } from "./buffer-pool.js";

test("what is given is taken again, up to a limit", () => {
  const spares = new BufferPool<string>(2);
  expect(spares.take()).toBeUndefined();
  for (const item of ["a", "b", "c"]) spares.give(item);
  expect([spares.take(), spares.take(), spares.take()].sort()).toEqual(["a", "b", undefined]);
});
