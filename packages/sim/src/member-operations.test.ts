/** Operations and flags of a whole member that drawn runs do not use. */

import { cluster, kv, lease, maintenance } from "@etcd-ts/api";
import { DowngradeRequest_DowngradeAction as Action } from "@etcd-ts/api/etcdserverpb";
import { expect, test, vi } from "vitest";
import { scriptedCluster } from "./testing/scripted-cluster.js";
import { bytesOf } from "./text.js";

const key = bytesOf("k");

test("a downgrade lowers the cluster version until it is cancelled", async () => {
  const { scenario, follower } = await scriptedCluster();
  const downgrade = (action) => scenario.call(follower, maintenance.downgrade, { action, version: "3.6" });
  const versions = () => scenario.cluster.nodes.map(({ member }) => member.storageVersion);
  expect(await downgrade(Action.ENABLE)).toMatchObject({ kind: "ok" });
  await scenario.run(9000);
  expect(versions()).toEqual(["3.6.0", "3.6.0", "3.6.0"]);
  expect(await downgrade(Action.CANCEL)).toMatchObject({ kind: "ok" });
  await scenario.run(9000);
  expect(versions()).toEqual(["3.7.0", "3.7.0", "3.7.0"]);
});

test("automatic compaction keeps the history for its retention, and no longer", async () => {
  const { scenario, leader } = await scriptedCluster({ members: 1 }, { "auto-compaction-retention": "10s" });
  for (let i = 0; i < 3; i++) await scenario.put(leader);
  const read = (revision) => scenario.call(leader, kv.range, { key, revision });
  await scenario.run(8000);
  expect(await read(2)).toMatchObject({ kind: "ok" });
  await scenario.run(20_000);
  expect(await read(3)).toMatchObject({ message: expect.stringContaining("has been compacted") });
  expect(await read(4)).toMatchObject({ kind: "ok" });
});

test("with lease checkpoints a restart neither extends a lease nor undoes its renewal", async () => {
  const { scenario, leader } = await scriptedCluster(
    { members: 1, heartbeatMs: 500, electionMs: 2500 },
    { "feature-gates": "LeaseCheckpoint=true,LeaseCheckpointPersist=true" },
  );
  const ttlAfterRestart = async () => {
    scenario.cluster.crash(leader, { losesPower: true, downMs: 0 });
    await scenario.leader();
    return (await scenario.call(leader, lease.leaseTimeToLive, { id: 7n })).response.ttl;
  };
  await scenario.call(leader, lease.leaseGrant, { id: 7n, ttl: 1000 });
  await scenario.run(310_000);
  expect(await ttlAfterRestart()).toBeCloseTo(700, -1);
  const renewed = vi.fn();
  leader.member.leases.renew(7n, renewed);
  await scenario.run(100);
  expect(renewed.mock.calls).toEqual([[{ ttl: 1000 }]]);
  expect(await ttlAfterRestart()).toBeCloseTo(1000, -1);
});

test("a leader that has removed itself stops, although no peer can tell it to", async () => {
  const { scenario, leader } = await scriptedCluster();
  const { fabric, nodes } = scenario.cluster;
  await scenario.run(1000);
  leader.member.onMembershipChanged = () => {
    for (const { machine } of nodes) fabric.cut(machine.host, leader.machine.host);
  };
  const responded = vi.fn();
  scenario.begin(leader, cluster.memberRemove, { id: leader.memberId }, responded);
  await scenario.until("it stops", 1500, () => leader.running === undefined);
  await scenario.run(10);
  // It cannot know that the others have the commit.
  expect(responded.mock.calls).toEqual([[{ kind: "lost" }]]);
  expect(await scenario.put(await scenario.leader())).toMatchObject({ kind: "ok" });
});

test.each(["leader", "follower"])(
  "a %s that has confirmed the other voter's removal survives a power cut",
  async (role) => {
    const { scenario, leader, follower } = await scriptedCluster({ members: 2 });
    const [survivor, removed] = role === "leader" ? [leader, follower] : [follower, leader];
    await scenario.run(6000);
    const id = removed.member.memberId;
    expect(await scenario.call(survivor, cluster.memberRemove, { id })).toMatchObject({ kind: "ok" });
    scenario.cluster.crash(removed, { losesPower: true, downMs: 1e9 });
    scenario.cluster.crash(survivor, { losesPower: true, downMs: 0 });
    expect(await scenario.put(await scenario.leader())).toMatchObject({ kind: "ok" });
  },
);

test("a member that has confirmed a peer's new URL knows it after a power cut", async () => {
  const { scenario, leader, follower } = await scriptedCluster({ members: 2 });
  const [id, peerUrls] = [follower.member.memberId, ["http://10.9.9.9:2380"]];
  expect(await scenario.call(leader, cluster.memberUpdate, { id, peerUrls })).toMatchObject({ kind: "ok" });
  scenario.cluster.crash(follower, { losesPower: true, downMs: 1e9 });
  scenario.cluster.crash(leader, { losesPower: true, downMs: 0 });
  await scenario.run(10_000);
  expect(leader.member.membership.members().find((member) => member.id === id).peerUrls).toEqual(peerUrls);
});

test("a member that lost power just after it added a second voter does not elect itself", async () => {
  const { scenario, leader } = await scriptedCluster({ members: 1 });
  const term = () => leader.member.raftStatus().hardState.term;
  const before = term();
  const added = await scenario.call(leader, cluster.memberAdd, { peerUrls: ["http://10.9.9.9:2380"] });
  expect(added).toMatchObject({ kind: "ok" });
  scenario.cluster.crash(leader, { losesPower: true, downMs: 0 });
  await scenario.run(10_000);
  expect([leader.member.membership.members().length, term()]).toEqual([2, before]);
});

test("a member that stops ends the waits for an index", async () => {
  const { scenario, leader } = await scriptedCluster({ members: 1 });
  const done = vi.fn();
  leader.member.waitForIndex(1000, 60_000, done);
  void leader.member.stop();
  await scenario.run(500);
  expect(done.mock.calls).toEqual([[false]]);
});

test("a member that stops during a defragmentation keeps only its old database", async () => {
  const { scenario, leader } = await scriptedCluster({ members: 1 });
  const paths = () => [...leader.machine.databases.keys()];
  const before = paths();
  const ended = Promise.all([leader.member.defragment(), leader.member.stop()]);
  await scenario.run(2000);
  expect((await ended)[0]).toMatchObject({ message: expect.stringContaining("stopped") });
  expect(paths()).toEqual(before);
});
