import { expect, test } from "vitest";
import { loads } from "../loads.js";

test("a run is decided by its seed", async () => {
  const load = loads["slow disk, 120 ms"];
  expect(await load(2)).toEqual(await load(2));
});

test("a light writer does not make a steady one fail on a slow disk", async () => {
  expect((await loads["slow disk, 120 ms"](1)).failed).toBe(0);
});
