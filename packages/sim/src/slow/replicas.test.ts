/** What the voters do about replicas, in situations that drawn runs rarely reach. See docs/internals/replicas.md. */

import { cluster as clusterService } from "@etcd-ts/api";
import { afterEach, expect, test, vi } from "vitest";
import { type Node, peerUrlOf } from "../cluster.js";
import type { Overrides } from "../options.js";
import { lagging, regressionOverrides } from "../regression/recorded-runs.js";
import { quietDisk } from "../sim-disk.js";
import { SimNetworkFabric } from "../sim-network.js";
import { Scenario } from "../testing/scenario.js";

afterEach(() => vi.restoreAllMocks());

/** Notes the hosts to which snapshots begin. The receivers in `hung` show signs of life, and take nothing. */
function watchSnapshots(scenario: () => Scenario) {
  const snapshots = { begun: [] as string[], hung: new Set<string>(), running: 0, runningMax: 0, fail: () => {} };
  const { connect } = SimNetworkFabric.prototype;
  vi.spyOn(SimNetworkFabric.prototype, "connect").mockImplementation(function (this: SimNetworkFabric, ...args) {
    const network = connect.apply(this, args);
    const hang: typeof network.post = ({ body, signal, onSign }) =>
      new Promise((_resolve, reject) => {
        void body[Symbol.asyncIterator]().next();
        snapshots.fail = () => reject(new Error("connection reset"));
        signal.addEventListener("abort", () => reject(signal.reason));
        const showLife = () => {
          onSign();
          if (!signal.aborted) scenario().world.schedule(1000, showLife);
        };
        showLife();
      });
    const post: typeof network.post = (request) => {
      if (request.method !== "POST" || !request.url.endsWith("/raft/snapshot")) return network.post(request);
      const { hostname } = new URL(request.url);
      snapshots.begun.push(hostname);
      snapshots.runningMax = Math.max(snapshots.runningMax, ++snapshots.running);
      return (snapshots.hung.has(hostname) ? hang : network.post)(request).finally(() => snapshots.running--);
    };
    return { ...network, post };
  });
  return snapshots;
}

/** A cluster whose log is too short for a new member. */
async function start(overrides: Overrides) {
  const snapshots = watchSnapshots(() => scenario);
  const scenario = new Scenario(1, { ...regressionOverrides, ...lagging, preVote: true, ...overrides });
  const { cluster } = scenario;
  const voters = [...cluster.nodes];
  await scenario.until("all serve", 20_000, () => voters.every(({ serving }) => serving));
  const leader = await scenario.leader();
  const write = async () => {
    for (let i = 0; i < 160; i++) expect(await scenario.put(leader)).toMatchObject({ kind: "ok" });
  };
  await write();
  await scenario.run(5000);
  const add = async (name: string) => {
    const request = { peerUrls: [peerUrlOf(name)], isLearner: true };
    expect(await scenario.call(leader, clusterService.memberAdd, request)).toMatchObject({ kind: "ok" });
    return cluster.addReplica(name);
  };
  const addHung = async (name: string) => {
    snapshots.hung.add(name);
    return add(name);
  };
  const stop = (node: Node, downMs = 1e9) => cluster.crash(node, { losesPower: false, downMs });
  const follower = voters.find((node) => node !== leader);
  return { scenario, cluster, leader, follower, snapshots, add, addHung, stop, write };
}

test("five replicas get their snapshots one at a time, and a dead one is passed over", async () => {
  const { scenario, cluster, snapshots, add, stop } = await start({ members: 1, replicas: 5 });
  const replicas = [];
  for (const name of ["r1", "r2", "r3", "r4", "r5"]) replicas.push(await add(name));
  for (const node of replicas) cluster.boot(node);
  await scenario.until("a snapshot", 5000, () => snapshots.begun.length > 0);
  const dead = replicas.find(({ name }) => !snapshots.begun.includes(name));
  stop(dead);
  await scenario.until("the others serve", 5000, () => replicas.every((node) => node === dead || node.serving));
  expect(snapshots.runningMax).toBe(1);
});

test("replicas that take nothing delay no voter, and another replica only for a while", async () => {
  const { scenario, cluster, leader, follower, snapshots, addHung, stop, write } = await start({ replicas: 4 });
  const replicas = [];
  for (const name of ["r1", "r2", "r3", "r4"]) replicas.push(await addHung(name));
  stop(follower);
  await write();
  for (const node of replicas) cluster.boot(node);
  await scenario.run(2000);
  expect(snapshots.begun).toHaveLength(1);
  cluster.boot(follower);
  await scenario.until(
    "the voter has caught up",
    3000,
    () => follower.member?.appliedIndex === leader.member.appliedIndex,
  );
  expect(snapshots.begun.slice(1)).toEqual([follower.name]);
  await scenario.until("the next replica's turn", 31_000, () => snapshots.begun.length === 3);
  expect(new Set(snapshots.begun).size).toBe(3);
  const abandoned = replicas.find(({ name }) => name === snapshots.begun[0]);
  expect(leader.member.connections.isActive(abandoned.member.memberId)).toBe(true);
});

test("--join keeps a replica that starts late or restarts, and replaces a dead voter beside it", async () => {
  const { scenario, cluster, leader, follower, snapshots, add, addHung, stop } = await start({
    join: "urls",
    replicas: 2,
  });
  const replica = await add("r1");
  await scenario.run(1000);
  cluster.boot(replica);
  await scenario.until("the replica serves", 5000, () => replica.serving);
  stop(replica, 1000);
  cluster.boot(await addHung("r2"));
  await scenario.run(4000);
  expect(snapshots.begun.at(-1)).toBe("r2");
  stop(follower);
  const spare = cluster.addNode("n1");
  spare.clusterSize = 3;
  cluster.boot(spare);
  const { membership } = leader.member;
  await scenario.until("the spare votes", 15_000, () => membership.voters().some(({ name }) => name === "n1"));
  const learners = membership.members().filter(({ isLearner }) => isLearner);
  expect(learners.flatMap(({ peerUrls }) => peerUrls).sort()).toEqual([peerUrlOf("r1"), peerUrlOf("r2")]);
  expect(membership.voters()).toHaveLength(3);
});

test("a frozen replica does not delay the start of a voter, and is not its source for a repair", async () => {
  const { scenario, cluster, leader, follower, add, stop } = await start({ replicas: 1 });
  const replica = await add("r1");
  cluster.boot(replica);
  await scenario.until("the replica serves", 5000, () => replica.serving);
  replica.running.incarnation.pause(1e9);
  stop(follower, 100);
  await scenario.until("the voter serves again", 2000, () => follower.serving);
  // The other follower is down, so that the replica would be next if the leader came last.
  stop(cluster.nodes.find((node) => ![leader, follower, replica].includes(node)));
  follower.wasDamaged = true;
  follower.member.quarantine.damaged(new Error("a row has failed its checksum"));
  await scenario.until("the voter is repaired", 2000, () => follower.member.quarantine.finding === undefined);
});

test("a replica that has waited for its turn needs one snapshot, however much was written meanwhile", async () => {
  const { scenario, cluster, leader, snapshots, add, addHung, stop, write } = await start({ members: 1, replicas: 2 });
  const [first, second] = [await addHung("r1"), await add("r2")];
  cluster.boot(first);
  await scenario.until("a snapshot", 5000, () => snapshots.begun.length > 0);
  cluster.boot(second);
  await scenario.run(1000);
  stop(second);
  await scenario.run(2500);
  // Nothing holds the leader's log once the first transfer has ended.
  stop(first);
  snapshots.fail();
  await write();
  // It responds to heartbeats while it installs the snapshot.
  second.diskFaults = { ...quietDisk, latencyMs: 100 };
  cluster.boot(second);
  await scenario.until("the replica serves", 20_000, () => second.serving);
  expect(snapshots.begun).toEqual(["r1", "r2"]);
  expect(leader.member.connections.isActive(second.member.memberId)).toBe(true);
});

test("--join keeps a replica that is cut off for longer than the dead time", async () => {
  const { scenario, cluster, leader, add } = await start({ join: "urls", replicas: 1 });
  const voters = [...cluster.nodes];
  const replica = await add("r1");
  cluster.boot(replica);
  await scenario.until("the replica serves", 5000, () => replica.serving);
  const id = replica.member.memberId;
  for (const { machine } of voters) {
    cluster.fabric.cut(machine.host, replica.machine.host);
    cluster.fabric.cut(replica.machine.host, machine.host);
  }
  await scenario.run(20_000);
  expect(leader.member.membership.isRemoved(id)).toBe(false);
  cluster.fabric.heal();
  await scenario.run(5000);
  expect(await scenario.get(replica)).toMatchObject({ kind: "ok" });
});

test("--join removes a new member that has died as a learner, also under a leader that never saw it", async () => {
  const { scenario, cluster, leader, follower } = await start({ join: "urls" });
  const spare = cluster.addNode("n1");
  spare.clusterSize = 4;
  cluster.boot(spare);
  const { membership } = follower.member;
  await scenario.until("it is a learner", 10_000, () => membership.members().length === 4);
  scenario.vanish(spare);
  cluster.crash(leader, { losesPower: false, downMs: 3000 });
  await scenario.until("it is removed", 30_000, () => membership.members().length === 3);
});
