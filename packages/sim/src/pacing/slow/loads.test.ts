import { expect, test } from "vitest";
import { loads } from "../loads.js";

test("a run is decided by its seed", async () => {
  const load = loads["slow disk, 120 ms"];
  expect(await load(2)).toEqual(await load(2));
});

test("the model shows that a light writer makes a steady one fail on a slow disk", async () => {
  const { failed, failedUnpaced } = await loads["slow disk, 120 ms"](1);
  expect(failed).toBeGreaterThan(15);
  expect(failedUnpaced).toBeLessThan(1);
});

test("the model shows that few updates succeed in a surge through one member", async () => {
  expect((await loads["surge of updates"](1)).goodput).toBeGreaterThan(80);
  expect((await loads["surge of updates through a follower"](1)).goodput).toBeLessThan(25);
});
