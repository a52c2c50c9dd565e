/** A leader whose disk or network is slow keeps its promises. */

import { lease } from "@etcd-ts/api";
import { expect, test, vi } from "vitest";
import { quietDisk } from "../sim-disk.js";
import { scriptedCluster } from "../testing/scripted-cluster.js";

const slowWal = (delayMs) => ({ ...quietDisk, files: { paths: /\.wal$/, delayMs, isFull: false } });

test("a leader that was suspended when its term's first entry was committed takes up its duties", async () => {
  const { scenario, leader: first, follower: next } = await scriptedCluster();
  const { nodes } = scenario.cluster;
  await scenario.call(first, lease.leaseGrant, { id: 1n, ttl: 3 });
  const leaders = [];
  next.member.onLeaderChange(() => {
    leaders.push(next.member.leader);
    if (next.member.isLeader && leaders.length <= 2) {
      // The leader stores its first entry, and stalls at the next one.
      for (const node of nodes) if (node !== next) node.diskFaults = slowWal(2400);
      scenario.world.schedule(30, () => {
        next.diskFaults = slowWal(2500);
        scenario.begin(next, lease.leaseGrant, { id: 2n, ttl: 3 }, () => {});
      });
      scenario.world.schedule(100, () => {
        for (const node of nodes) node.diskFaults = quietDisk;
      });
    }
  });
  first.member.moveLeader(next.memberId, () => {});
  await scenario.run(3000);
  expect(leaders).toEqual([0n, next.memberId, 0n, next.memberId]);
  expect(await scenario.call(first, lease.leaseKeepAlive, { id: 1n })).toMatchObject({ response: { ttl: 3 } });
  await scenario.until("the lease expires", 5000, () => !first.member.lessor.exists(1n));
  expect(scenario.cluster.leader).toBe(next);
});

test("a deposed leader renews no lease because of heartbeat responses that arrive late", async () => {
  const { scenario, leader } = await scriptedCluster();
  const { fabric, nodes } = scenario.cluster;
  await scenario.call(leader, lease.leaseGrant, { id: 1n, ttl: 10 });
  // The delay grows slowly, so that the leader hears from its followers all the time.
  let delayMs = 0;
  const receive = leader.member.receive.bind(leader.member);
  vi.spyOn(leader.member, "receive").mockImplementation((message) => {
    leader.running.incarnation.schedule(delayMs, () => receive(message));
  });
  for (; delayMs < 5000; delayMs += 100) await scenario.run(100);
  const others = nodes.filter((node) => node !== leader);
  for (const { machine } of others) fabric.cut(leader.machine.host, machine.host);
  await scenario.until("a successor", 4000, () => others.some(({ member }) => member.isLeader));
  expect(leader.member.isLeader).toBe(true);
  const outcome = await scenario.call(leader, lease.leaseKeepAlive, { id: 1n });
  expect(outcome.kind).toBe("refused");
});
