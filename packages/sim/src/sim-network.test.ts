import { expect, test } from "vitest";
import { quietNetwork, SimNetworkFabric } from "./sim-network.js";
import { World } from "./world.js";

test.each([
  [{}, 0],
  [{ holdChance: 1, holdMs: 4000 }, 2001],
  [{ silenceChance: 1 }, 8000],
])("a message that met the faults %o disturbs the network until %i ms", (faults, untilMs) => {
  const fabric = new SimNetworkFabric(new World(), { chance: () => true, fraction: () => 0.5, exponential: () => 1 });
  fabric.faults = { ...quietNetwork, ...faults };
  fabric.carry({ isSilent: false }, { from: "a", to: "b", bytes: 1 }, () => fabric.deliver("a", "b", 0, () => {}));
  fabric.heal();
  expect(Math.round(fabric.disturbedUntil)).toBe(untilMs);
});
