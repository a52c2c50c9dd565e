import { expect, test, vi } from "vitest";
import { Incarnation } from "./incarnation.js";
import { DiskContent, quietDisk, SimDisk } from "./sim-disk.js";
import { World } from "./world.js";

test("a stalled operation holds up its process after the fault has ended", async () => {
  const world = new World();
  const incarnation = new Incarnation(world, {});
  const random = { chance: () => true, fraction: () => 0.5, exponential: () => 1 };
  let faults = { ...quietDisk, stallChance: 1, stallMs: 20_000 };
  const operation = vi.fn();
  void new SimDisk(new DiskContent(), incarnation, random, () => faults, { began() {} }).operate(operation);
  faults = quietDisk;
  await world.runUntil(9000);
  expect([incarnation.isHeldUp, operation.mock.calls.length]).toEqual([true, 0]);
  await world.runUntil(11_000);
  expect([incarnation.isHeldUp, operation.mock.calls.length]).toEqual([false, 1]);
});
