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

test.each([
  { way: "etcdctl recover", seed: 2, sign: "It becomes a voter, and stays one", recoveries: 1 },
  { way: "a restore", seed: 9, sign: "--new-history", recoveries: 0 },
])(
  "after $way from a replica, the cluster has its writes, and is backed up again",
  async ({ seed, sign, recoveries }) => {
    const options = drawOptions(seed, {
      ...{ everything: true, incidents: ["lose-quorum"], faults: [], features: ["backup"], join: "urls" },
      ...{ members: 3, replicas: 1, clients: 2, heartbeatMs: 200, seconds: 8 },
    });
    const lines: string[] = [];
    const { violation, counts, revision } = await simulate(options, { log: (line) => lines.push(line) });
    expect(violation).toBeUndefined();
    expect(lines.some((line) => line.includes(sign))).toBe(true);
    expect(counts).toMatchObject({ clusters: 2, remedies: 1, recoveries });
    expect(counts!.restores).toBeGreaterThan(0);
    expect(revision).toBeGreaterThan(1e9);
  },
);
