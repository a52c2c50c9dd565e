/** Large amounts of data pass a slow disk or a thin link without waste. */

import { kv } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { quietDisk } from "../sim-disk.js";
import { scriptedCluster } from "../testing/scripted-cluster.js";
import { bytesOf } from "../text.js";

const defaults = {
  ...{ segmentSizeBytes: 64 << 20, commitBytes: 1 << 23, snapshotCount: 10_000, applyUnitsPerTurn: 3000 },
  ...{ messageBytesMax: 1 << 20, inflightMessagesMax: 512 },
};

test("a leader with slow syncs keeps up with an import through its followers", async () => {
  const { scenario, leader } = await scriptedCluster(defaults);
  const followers = scenario.cluster.nodes.filter((node) => node !== leader);
  leader.diskFaults = { ...quietDisk, files: { paths: /\.wal$/, delayMs: 600, isFull: false } };
  const outcomes = [];
  const value = new Uint8Array(1_000_000);
  let lagMax = 0;
  const put = (node, key) =>
    scenario.begin(node, kv.put, { key: bytesOf(`k${key}`), value }, ({ kind }) => {
      outcomes.push(kind);
      lagMax = Math.max(lagMax, node.member.appliedIndex - (scenario.cluster.leader ?? node).member.appliedIndex);
      if (key + 10 < 30) put(node, key + 10);
    });
  for (let key = 0; key < 10; key++) put(followers[key % 2], key);
  await scenario.until("the import ends", 20_000, () => outcomes.length === 30);
  expect(new Set(outcomes)).toEqual(new Set(["ok"]));
  expect(lagMax).toBeLessThan(12);
});

test("a follower that is 3 MB behind on a link of 4 Mbit/s is sent little more than that", async () => {
  const { scenario, leader, follower } = await scriptedCluster(defaults);
  const { cluster } = scenario;
  cluster.crash(follower, { losesPower: false, downMs: 3000 });
  for (let key = 0; key < 30; key++) {
    await scenario.call(leader, kv.put, { key: bytesOf(`k${key}`), value: new Uint8Array(100_000) });
  }
  const sent = leader.member.metrics.peer(follower.memberId.toString(16));
  const before = sent.sentBytes;
  cluster.fabric.links.limit(leader.machine.host, { bytesPerMs: 500 });
  const { appliedIndex } = leader.member;
  await scenario.until("it has caught up", 20_000, () => follower.member?.appliedIndex >= appliedIndex);
  expect((sent.sentBytes - before) / 3e6).toBeCloseTo(1, 1);
});
