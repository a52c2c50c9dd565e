/** The messages that three members exchange for a call (docs/internals/peer-messages.md), and what saving them may delay. */

import { kv, watch } from "@etcd-ts/api";
import { describe, expect, inject, test } from "vitest";
import type { Node } from "../../cluster.js";
import { quietDisk } from "../../sim-disk.js";
import { quietNetwork } from "../../sim-network.js";
import { heartbeatMs, Scenario } from "../../testing/scenario.js";
import { bytesOf } from "../../text.js";

const key = bytesOf("k");
const heldMsMax = 10;
const realLimits = {
  inflightMessagesMax: 512,
  messageBytesMax: 1 << 20,
  applyUnitsPerTurn: 3000,
  segmentSizeBytes: 1 << 20,
  snapshotCount: 10_000,
};
const watchRequest = { requestUnion: { kind: "createRequest", value: { key } } } as const;

async function start(seed: number) {
  const scenario = new Scenario(seed, {
    heldMsMax,
    preVote: true,
    coldDisk: false,
    starved: false,
    users: false,
    ...realLimits,
  });
  scenario.cluster.fabric.faults = { ...quietNetwork, delayMs: 0.1 };
  for (const node of scenario.cluster.nodes) node.diskFaults = { ...quietDisk, latencyMs: 0.1 };
  const leader = await scenario.leader();
  await scenario.run(2000);
  const { nodes } = scenario.cluster;
  return { scenario, leader, nodes, followers: nodes.filter((node) => node !== leader) as [Node, Node] };
}

/** Makes 100 calls a second through the nodes in turn. Heartbeats are part of the result. */
async function writesPerCall(scenario: Scenario, nodes: readonly Node[], kind: "put" | "get", calls = 300) {
  const before = scenario.cluster.fabric.streamWrites;
  const outcomes: string[] = [];
  for (let i = 0; i < calls; i++) {
    const node = nodes[i % nodes.length] as Node;
    if (kind === "put") scenario.begin(node, kv.put, { key, value: key }, (outcome) => outcomes.push(outcome.kind));
    else scenario.begin(node, kv.range, { key }, (outcome) => outcomes.push(outcome.kind));
    await scenario.run(10);
  }
  expect(outcomes).toEqual(Array(calls).fill("ok"));
  return (scenario.cluster.fabric.streamWrites - before) / calls;
}

/** Commits two writes in quick succession, and returns how long after the leader the follower has applied the second. */
async function lagMs(scenario: Scenario, leader: Node, follower: Node, between = () => {}) {
  await writesPerCall(scenario, [leader], "put", 3);
  between();
  const index = (leader.member?.appliedIndex ?? 0) + 1;
  scenario.begin(leader, kv.put, { key, value: key }, () => {});
  const appliedAt = async (node: Node) => {
    while ((node.member?.appliedIndex ?? 0) < index) await scenario.run(0.1);
    return scenario.world.now;
  };
  const atLeader = await appliedAt(leader);
  return (await appliedAt(follower)) - atLeader;
}

describe.each(inject("isFullCount") ? [1, 2, 3] : [1])("seed %i", (seed) => {
  test("a put takes at most 7 writes to peers, and a linearizable get at most 3", async () => {
    const { scenario, nodes, followers } = await start(seed);
    scenario.open(followers[0], watch.watch, watchRequest);
    expect(await writesPerCall(scenario, nodes, "put")).toBeLessThanOrEqual(7);
    expect(await writesPerCall(scenario, nodes, "get")).toBeLessThanOrEqual(3);
  });

  test("a follower at which nobody waits learns of the last write of a series a little later", async () => {
    const { scenario, leader, followers } = await start(seed);
    const lag = await lagMs(scenario, leader, followers[0]);
    expect(lag).toBeGreaterThan(heldMsMax / 2);
    expect(lag).toBeLessThan(heldMsMax * 1.5);
  });

  test("a watch on a follower is not delayed, even if it has only just begun", async () => {
    const { scenario, leader, followers } = await start(seed);
    const begin = () => scenario.open(followers[0], watch.watch, watchRequest);
    expect(await lagMs(scenario, leader, followers[0], begin)).toBeLessThan(heldMsMax / 2);
  });

  test("a follower that serves serializable reads is not left behind", async () => {
    const { scenario, leader, followers } = await start(seed);
    await scenario.call(followers[0], kv.range, { key, serializable: true });
    expect(await lagMs(scenario, leader, followers[0])).toBeLessThan(heldMsMax / 2);
  });

  test("neither a write nor a linearizable read through such a follower waits for the commit index", async () => {
    const { scenario, leader, followers } = await start(seed);
    for (const method of [kv.put, kv.range]) {
      await writesPerCall(scenario, [leader], "put", 3);
      const beganMs = scenario.world.now;
      let tookMs = Number.POSITIVE_INFINITY;
      scenario.begin(followers[0], method as typeof kv.put, { key }, () => (tookMs = scenario.world.now - beganMs));
      await scenario.run(heldMsMax);
      expect(tookMs).toBeLessThan(heldMsMax / 2);
    }
  });

  test.each([0, 1])("the leader's reads do not wait for a heartbeat when follower %i vanishes", async (which) => {
    const { scenario, leader, followers } = await start(seed);
    await writesPerCall(scenario, [leader], "get", 12);
    scenario.vanish(followers[which] as Node);
    for (let i = 0; i < 3; i++) {
      const beganMs = scenario.world.now;
      expect(await scenario.get(leader)).toMatchObject({ kind: "ok" });
      expect(scenario.world.now - beganMs).toBeLessThan(heartbeatMs / 5);
    }
  });
});
