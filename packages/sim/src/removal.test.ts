/** Who knows of a removal when its call succeeds, and when the last voter may lead. */

import { cluster } from "@etcd-ts/api";
import { afterEach, expect, test, vi } from "vitest";
import { PeerNetwork } from "../../server/src/peers/peer-network.js";
import { quietDisk } from "./sim-disk.js";
import { scriptedCluster } from "./testing/scripted-cluster.js";

afterEach(() => void vi.restoreAllMocks());

async function start(members, overrides = {}) {
  const { scenario, leader, follower } = await scriptedCluster({ members, ...overrides });
  // Members count as healthy only after five seconds.
  await scenario.run(1000);
  const remove = (through, { memberId: id }) => scenario.call(through, cluster.memberRemove, { id });
  const destroy = (node) => scenario.cluster.crash(node, { losesPower: true, downMs: 1e9 });
  const restart = (node) => scenario.cluster.crash(node, { losesPower: true, downMs: 0 });
  return { scenario, fabric: scenario.cluster.fabric, leader, follower, remove, destroy, restart };
}

const slowWal = (delayMs) => ({ ...quietDisk, files: { paths: /\.wal$/, delayMs, isFull: false } });

test("a follower responds to its own removal, which it learns from the leader", async () => {
  const { scenario, fabric, leader, follower, remove } = await start(3);
  // No peer can report the removal.
  leader.member.onMembershipChanged = () => {
    for (const { machine } of scenario.cluster.nodes) fabric.cut(follower.machine.host, machine.host);
  };
  const { response } = await remove(follower, follower);
  expect(response.members).toHaveLength(2);
  await scenario.until("it stops", 1500, () => follower.running === undefined);
});

test("a follower responds to its own removal before its slow disk has stored it, and delays nobody", async () => {
  const { scenario, leader, follower, remove } = await start(3);
  follower.diskFaults = slowWal(5000);
  const { response } = await remove(follower, follower);
  expect(response.members.map(({ id }) => id)).toEqual(leader.member.membership.members().map(({ id }) => id));
  expect(await scenario.put(leader)).toMatchObject({ kind: "ok" });
  await scenario.until("it stops", 1500, () => follower.running === undefined);
});

test("the removal of a dead member waits for nothing", async () => {
  const { scenario, leader, follower, remove } = await start(3);
  scenario.vanish(follower);
  const startedAt = scenario.world.now;
  expect(await remove(leader, follower)).toMatchObject({ kind: "ok" });
  expect(scenario.world.now - startedAt).toBeLessThan(100);
});

test.each(["leader", "follower"])("the %s of two may be destroyed as soon as it has removed itself", async (role) => {
  const { scenario, leader, follower, remove, destroy, restart } = await start(2);
  const [removed, survivor] = role === "leader" ? [leader, follower] : [follower, leader];
  survivor.diskFaults = slowWal(200);
  expect(await remove(removed, removed)).toMatchObject({ kind: "ok" });
  destroy(removed);
  restart(survivor);
  expect(await scenario.put(await scenario.leader())).toMatchObject({ kind: "ok" });
});

test("a leader that removes itself waits for a quorum of the remaining voters, and not for all", async () => {
  const { scenario, leader, remove } = await start(5);
  const others = scenario.cluster.nodes.filter((node) => node !== leader);
  others[0].diskFaults = slowWal(250);
  others[1].diskFaults = slowWal(5000);
  expect(await remove(leader, leader)).toMatchObject({ kind: "ok" });
  expect(others.map(({ member }) => member.membership.isRemoved(leader.memberId))).toEqual([true, false, true, true]);
});

test.each([
  { ends: "soon", preVote: true, electionMs: 1000, pauseMs: 0, limitMs: 600 },
  { ends: "soon", preVote: false, electionMs: 1000, pauseMs: 0, limitMs: 600 },
  { ends: "after a second", preVote: true, electionMs: 500, pauseMs: 1100, limitMs: 1600 },
  { ends: "unnoticed", preVote: true, electionMs: 1000, pauseMs: 1500, limitMs: 2300 },
])("the last voter leads only when a removed leader of Go etcd has ended $ends", async (options) => {
  const { ends, preVote, electionMs, pauseMs, limitMs } = options;
  const { scenario, leader, follower, remove } = await start(2, { preVote, electionMs });
  // Only members of etcd-ts support safe retries.
  vi.spyOn(PeerNetwork.prototype, "supportsRetries").mockReturnValue(false);
  expect(await remove(follower, leader)).toMatchObject({ kind: "ok" });
  const removedAt = scenario.world.now;
  leader.running.incarnation.pause(pauseMs);
  if (ends === "unnoticed") scenario.vanish(leader);
  await scenario.until("it leads", limitMs, () => follower.member.isLeader);
  expect(leader.running).toBeUndefined();
  expect(scenario.world.now - removedAt).toBeGreaterThan(pauseMs);
});
