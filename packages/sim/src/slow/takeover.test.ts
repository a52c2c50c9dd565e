/** What goes with a takeover: its count, its pauses, and the priorities. lasting/phase.ts checks the promise itself. */

import { kv } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { scriptedCluster } from "../testing/scripted-cluster.js";
import { bytesOf } from "../text.js";

async function start(overrides = {}) {
  const { scenario } = await scriptedCluster(overrides);
  const { cluster } = scenario;
  /** Drops the large packets of the leader, and gives it a large entry of its own client to send. */
  const strike = async () => {
    const leader = await scenario.leader();
    cluster.fabric.links.clear();
    cluster.fabric.links.limit(leader.machine.host, { sentPacketBytesMax: 1450 });
    scenario.begin(leader, kv.put, { key: bytesOf("k"), value: new Uint8Array(3000) }, () => {});
    return leader;
  };
  const replaced = (leader) => scenario.until("a takeover", 3000, () => (cluster.leader ?? leader) !== leader);
  const count = (reason) => cluster.nodes.reduce((sum, { member }) => sum + member.metrics.handovers[reason], 0);
  return { scenario, cluster, strike, replaced, count };
}

test("followers without clients replace a leader that cannot commit, but not three times in ten minutes", async () => {
  const { scenario, cluster, strike, replaced, count } = await start();
  await replaced(await strike());
  await scenario.run(10_000);
  await replaced(await strike());
  await scenario.run(15_000);
  const third = await strike();
  await scenario.run(4000);
  expect([cluster.leader, count("slow-leader")]).toEqual([third, 2]);
  expect(scenario.logged).toContain("taking over from a leader that keeps a quorum waiting");
  scenario.hang(third);
  cluster.fabric.links.clear();
  scenario.begin(third, kv.put, { key: bytesOf("k") }, () => {});
  await scenario.until("the stalled leader is replaced", 5000, () => (cluster.leader ?? third) !== third);
  expect(count("stalled-wal")).toBe(1);
});

test("a priority does not return leadership to a member that was replaced", async () => {
  const { scenario, cluster, strike, replaced } = await start({ priorities: [1, 0, 0] });
  await scenario.until("the preferred member leads", 20_000, () => cluster.leader === cluster.nodes[0]);
  await replaced(await strike());
  cluster.fabric.links.clear();
  await scenario.run(8000);
  expect(scenario.reasons).toContain("it did not take or keep leadership");
  await scenario.run(17_000);
  expect(cluster.leader).not.toBe(cluster.nodes[0]);
});

test("a follower asks for leadership when the link between the leader and the third member is cut", async () => {
  const { scenario, cluster, count } = await start();
  const leader = await scenario.leader();
  const [cutOff, between] = cluster.nodes.filter((node) => node !== leader);
  cluster.fabric.cut(leader.machine.host, cutOff.machine.host);
  await scenario.until("it has a leader again", 4500, () => cutOff.member.leader === between.memberId);
  expect(count("cut-link")).toBe(1);
});
