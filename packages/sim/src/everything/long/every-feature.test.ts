/** A run of `npm run sim -- --everything` with all features at once. */

import { expect, test } from "vitest";
import { drawOptions, type Overrides } from "../../options.js";
import { simulate } from "../../simulation.js";

const features = ["backup", "encryption", "maintenance", "sdk"] as const;
const all: Overrides = { everything: true, features, users: true, members: 3, clients: 2, heartbeatMs: 200 };

test("a cluster with every feature keeps its promises through power losses and a restore", async () => {
  const incidents = ["damage", "restore"] as const;
  const options = drawOptions(1, { ...all, join: "domain", seconds: 15, faults: ["power-loss"], incidents });
  const { violation, counts } = await simulate(options);
  expect(violation).toBeUndefined();

  expect(counts!.clusters).toBeGreaterThan(1);
  expect(Math.min(counts!.grants, counts!.restores)).toBeGreaterThan(3);
});
