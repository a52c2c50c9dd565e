/** Runs of `npm run sim -- --everything` with many features at once. */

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

test("a cluster that is restored from its replica has the replica's writes, and is backed up again", async () => {
  const overrides: Overrides = { everything: true, incidents: ["lose-quorum"], replicas: 1, members: 3, seconds: 15 };
  const { violation, counts, revision } = await simulate(drawOptions(17, overrides));
  expect(violation).toBeUndefined();
  expect(counts).toMatchObject({ clusters: 2, remedies: 1 });
  expect(counts!.restores).toBeGreaterThan(0);
  expect(revision).toBeGreaterThan(1e9);
});
