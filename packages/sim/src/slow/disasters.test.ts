/** Every way back from a disaster, and the members that it leaves behind. See docs/internals/recovery.md. */

import { cluster as clusterService, kv } from "@etcd-ts/api";
import { describe, expect, test } from "vitest";
import { forgetRestore } from "../restore.js";
import { DisasterScenario, forceFlag } from "../testing/disaster-scenario.js";
import { bytesOf } from "../text.js";

async function founded(overrides = {}, seed = 1) {
  const scenario = new DisasterScenario({ members: 3, ...overrides }, seed);
  const nodes = await scenario.founded();
  const snapshot = await scenario.snapshot(nodes[0]);
  await scenario.write(nodes[0], 3);
  await scenario.run(300);
  return { scenario, nodes, snapshot };
}

/** The operator leaves a member off that refuses to start. */
function mayRefuse(node) {
  node.putBack = () => Object.assign(node, { removed: true });
}

const hasStopped = (node) => node.removed && node.running === undefined;
const revisionsOf = (nodes) => new Set(nodes.map(({ member }) => member.mvcc.currentRevision()));
const hasLogged = (scenario, text) => [...scenario.logged].some((message) => message.includes(text));

/** Each leaves three voters or one, and returns those that serve. */
const ways = {
  async restore({ scenario, snapshot }) {
    return restoreAll(scenario, snapshot);
  },
  async "restore of the latest state"({ scenario }, [voter]) {
    const snapshot = await scenario.snapshot(voter);
    await scenario.write(voter, 2);
    return restoreAll(scenario, snapshot);
  },
  async recovery({ scenario }, [lost, source, other]) {
    await loseWrites(scenario, lost, source, other);
    return [await scenario.recover(source, [lost, other])];
  },
  async "forced start"({ scenario }, [lost, source, other]) {
    await loseWrites(scenario, lost, source, other);
    await scenario.force(source);
    return [source];
  },
};

async function restoreAll(scenario, snapshot) {
  const { nodes } = scenario.cluster;
  for (const node of nodes) await scenario.restore(node, snapshot);
  scenario.start(...nodes);
  await scenario.serves(...nodes);
  return nodes;
}

async function loseWrites(scenario, lost, source, other) {
  scenario.stop(source);
  await scenario.until("a leader without it", 20_000, () => [lost, other].some(({ member }) => member.isLeader));
  await scenario.write(
    [lost, other].find(({ member }) => member.isLeader),
    2,
  );
  scenario.stop(lost, other);
  scenario.start(source);
}

describe("no revision is used twice, and every old watch ends", () => {
  const restores = ["restore", "restore of the latest state"];
  const pairs = Object.keys(ways).flatMap((first) =>
    (restores.includes(first) ? Object.keys(ways) : restores).map((second) => [first, second]),
  );
  test.each(pairs)("%s, then %s, then a restore of the first snapshot", async (first, second) => {
    const run = await founded();
    let voters = run.nodes;
    for (const way of [first, second, "restore"]) {
      voters = await ways[way](run, voters);
      run.scenario.audit(way, voters[0]);
      await run.scenario.write(voters[0], 2);
      await run.scenario.run(1500);
      expect(revisionsOf(voters).size).toBe(1);
    }
  });

  test.each([
    ["recovery", "forced start"],
    ["forced start", "recovery"],
    ["forced start", "forced start"],
  ])("%s, then %s from a member that has missed it", async (first, second) => {
    const { scenario, nodes } = await founded();
    const [a, b, c] = nodes;
    scenario.stop(a, b, c);
    for (const [way, source, lost] of [
      [first, a, [b, c]],
      [second, b, [a, c]],
    ]) {
      scenario.start(source);
      await (way === "recovery" ? scenario.recover(source, lost) : scenario.force(source));
      scenario.audit(way, source);
      await scenario.write(source, 2);
      scenario.stop(source);
    }
  });
});

test.each(["recovery", "forced start"])(
  "a %s puts an entry that is not known to be committed above the jump",
  async (way) => {
    const { scenario, nodes } = await founded();
    const [leader, b, c] = nodes;
    scenario.separate([leader], [b, c]);
    scenario.begin(leader, kv.put, { key: bytesOf("stale"), value: bytesOf("v") }, () => {});
    await scenario.until("another leader", 20_000, () => [b, c].some(({ member }) => member.isLeader));
    const taken = await scenario.write([b, c].find(({ member }) => member.isLeader));
    scenario.stop(b, c);
    await (way === "recovery" ? scenario.recover(leader, [b, c]) : scenario.force(leader));
    scenario.audit(way, leader);
    expect(leader.member.membership.lastRecovery.keptRevision).toBe(taken - 1);
    expect(await scenario.revisionOf(leader, "stale")).toBe(leader.member.mvcc.compactRevision() + 1);
  },
);

describe("restored members", () => {
  test.each([1, 2, 3, 4, 5, 6])("agree on one jump with unequal clocks, and crashes: seed %i", async (seed) => {
    const { scenario, nodes, snapshot } = await founded({ members: 5 }, seed);
    for (const [at, node] of nodes.entries()) {
      await scenario.restore(node, snapshot);
      node.machine.wallOffsetMs += 7000 * at;
      let calls = (seed * 11 + at * 7) % 40;
      const crash = () => scenario.cluster.crash(node, { losesPower: true, downMs: 30 });
      const aim = () => {
        node.machine.aim = { step: "any", reached: () => (calls-- > 0 ? aim() : scenario.world.schedule(0, crash)) };
      };
      aim();
    }
    scenario.start(...nodes);
    await scenario.run(5000);
    await scenario.serves(...nodes);
    expect(revisionsOf(nodes).size).toBe(1);
    scenario.audit("a restore", nodes[0]);
  });

  test("wait for a majority, jump without the rest, and let the late one catch up", async () => {
    const { scenario, nodes, snapshot } = await founded();
    const [a, b, late] = nodes;
    for (const node of nodes) await scenario.restore(node, snapshot);
    scenario.start(a);
    await scenario.run(20_000);
    expect([a.member, hasLogged(scenario, "waits for a majority")]).toEqual([undefined, true]);
    scenario.start(b);
    await scenario.serves(a, b);
    scenario.audit("a restore", a);
    await scenario.write(a);
    await scenario.run(60_000);
    scenario.start(late);
    await scenario.serves(late);
    expect(revisionsOf(nodes).size).toBe(1);
  });

  test.each(["start", 0])("give a snapshot to a voter that another tool has restored: bump %s", async (bump) => {
    const { scenario, nodes, snapshot } = await founded();
    const later = await scenario.snapshot(nodes[0]);
    const [a, b, foreign] = nodes;
    for (const node of [a, b]) await scenario.restore(node, later, bump);
    await restoreByOtherTool(scenario, foreign, snapshot);
    scenario.start(a, b);
    await scenario.serves(a, b);
    scenario.start(foreign);
    await scenario.serves(foreign);
    expect(scenario.logged).toContain("applied snapshot");
    expect(revisionsOf(nodes).size).toBe(1);
  });

  test("make no jump, and say so, if another tool has restored the majority", async () => {
    const { scenario, nodes, snapshot } = await founded();
    const [ours, ...others] = nodes;
    await scenario.restore(ours, snapshot);
    for (const node of others) await restoreByOtherTool(scenario, node, snapshot);
    scenario.start(...nodes);
    await scenario.serves(...nodes);
    expect(revisionsOf(nodes)).toEqual(new Set([13]));
    expect(hasLogged(scenario, "the restored cluster makes no revision jump")).toBe(true);
  });

  test("refuse beside a majority that another tool has restored from a later state", async () => {
    const { scenario, nodes, snapshot } = await founded();
    const [ours, ...others] = nodes;
    const later = await scenario.snapshot(ours);
    await scenario.restore(ours, snapshot);
    for (const node of others) await restoreByOtherTool(scenario, node, later);
    scenario.start(...others);
    await scenario.serves(...others);
    mayRefuse(ours);
    scenario.start(ours);
    await scenario.until("it starts or refuses", 20_000, () => ours.serving || hasStopped(ours));
    expect(hasStopped(ours)).toBe(true);
  });

  const outsiders = {
    "an older state": ({ scenario, snapshot }, node, bump) => scenario.restore(node, snapshot, bump),
    "its old data": ({ scenario }, node) => scenario.stop(node),
    "no data": ({ scenario }, node) => {
      scenario.stop(node);
      scenario.wipe(node);
    },
  };
  const cases = Object.keys(outsiders).flatMap((what) =>
    ["start", 0].flatMap((bump) => [true, false].map((isFirst) => ({ what, bump, isFirst }))),
  );
  test.each(cases)("serve without a member that has %j", async ({ what, bump, isFirst }) => {
    const run = await founded();
    const { scenario, nodes } = run;
    const [a, b, outsider] = nodes;
    const later = await scenario.snapshot(a);
    for (const node of [a, b]) await scenario.restore(node, later, bump);
    await outsiders[what](run, outsider, bump);
    const databases = [...outsider.machine.databases.keys()];
    const startOutsider = () => {
      mayRefuse(outsider);
      scenario.start(outsider);
    };
    if (isFirst) startOutsider();
    await scenario.run(2000);
    mayRefuse(outsider);
    scenario.start(a, b);
    await scenario.serves(a, b);
    if (!isFirst) startOutsider();
    await scenario.until("the outsider stops", 20_000, () => outsider.serving || hasStopped(outsider));
    expect(hasStopped(outsider)).toBe(true);
    expect([...outsider.machine.databases.keys()]).toEqual(expect.arrayContaining(databases));
    expect(scenario.logged).not.toContain("applied snapshot");
    expect((await scenario.put(a)).kind).toBe("ok");
    expect(await scenario.revisionOf(b, "key-15")).toBe(16);
  });

  test("stop a member that has made an earlier jump from the same file", async () => {
    const { scenario, nodes, snapshot } = await founded();
    const [a, b, earlier] = await restoreAll(scenario, snapshot);
    await scenario.write(earlier);
    scenario.stop(earlier);
    for (const node of [a, b]) await scenario.restore(node, snapshot);
    scenario.start(a, b);
    await scenario.serves(a, b);
    scenario.start(earlier);
    await scenario.until("it stops", 20_000, () => hasStopped(earlier));
    scenario.audit("the second restore", nodes[0]);
  });

  test.each(["before", "after"])("refuse to start beside the running cluster from %s a restore", async (when) => {
    const { scenario, nodes, snapshot } = await founded();
    if (when === "after") await restoreAll(scenario, snapshot);
    const [a, b, restored] = nodes;
    await scenario.restore(restored, snapshot);
    mayRefuse(restored);
    scenario.start(restored);
    await scenario.until("it refuses", 20_000, () => hasStopped(restored));
    await scenario.until("a leader", 20_000, () => a.member.isLeader || b.member.isLeader);
    await scenario.write(a);
  });

  async function restoreByOtherTool(scenario, node, snapshot) {
    await scenario.restore(node, snapshot, 0);
    const { env, config } = scenario.cluster.toolOn(node);
    await scenario.finish(forgetRestore(env, config));
  }
});

describe("--force-new-cluster without --join", () => {
  test("is ignored beside a quorum, and then while it stays set", async () => {
    const { scenario, nodes } = await founded();
    const [leader, forced, other] = nodes;
    scenario.stop(forced);
    const revision = await scenario.write(leader);
    forced.flags = forceFlag;
    scenario.start(forced);
    await scenario.serves(forced);
    expect(await scenario.revisionOf(forced, "key-16")).toBe(revision);
    scenario.stop(leader, forced, other);
    scenario.start(forced);
    await scenario.run(20_000);
    expect([forced.serving, hasLogged(scenario, "it is left over")]).toEqual([false, true]);
    scenario.start(leader);
    await scenario.serves(leader, forced);
  });

  test("is ignored if all members start with it", async () => {
    const { scenario, nodes } = await founded();
    scenario.stop(...nodes);
    for (const node of nodes) node.flags = forceFlag;
    scenario.start(...nodes);
    await scenario.serves(...nodes);
    expect(nodes.map(({ member }) => member.membership.voters().length)).toEqual([3, 3, 3]);
  });

  test("acts beside members that have lost their data and founded an empty cluster", async () => {
    const { scenario, nodes } = await founded();
    const [intact, ...blank] = nodes;
    scenario.stop(...nodes);
    for (const node of blank) scenario.wipe(node);
    scenario.start(...blank);
    await scenario.serves(...blank);
    await scenario.force(intact);
    expect(intact.member.membership.members()).toHaveLength(1);
    expect(await scenario.revisionOf(intact, "key-15")).toBe(16);
  });

  test("makes no jump on the only voter, and removes its learner", async () => {
    const { scenario, nodes } = await founded({ members: 1, replicas: 1 });
    const replica = await scenario.addReplica("r1");
    const revision = await scenario.write(nodes[0]);
    scenario.stop(replica);
    await scenario.force(nodes[0]);
    const { mvcc, membership } = nodes[0].member;
    expect([mvcc.currentRevision(), mvcc.compactRevision(), membership.members().length]).toEqual([revision, -1, 1]);
  });

  test("that has acted behind a partition stops no member of the quorum, also after their restarts", async () => {
    const { scenario, nodes } = await founded();
    const [a, forced, b] = nodes;
    scenario.separate([forced], [a, b]);
    await scenario.force(forced);
    scenario.cluster.fabric.heal();
    await scenario.run(20_000);
    expect(hasLogged(scenario, "there are two clusters")).toBe(true);
    scenario.stop(a, b);
    scenario.start(a, b);
    await scenario.serves(a, b);
    await scenario.run(20_000);
    expect(await scenario.write(a)).toBe(17);
  });
});

describe("a member that its peers have removed", () => {
  test.each([1, 2, 3, 4])("neither votes nor serves if it boots with the other lost one: seed %i", async (seed) => {
    const { scenario, nodes } = await founded({ headStart: true }, seed);
    const [a, source, b] = nodes;
    scenario.stop(a, b);
    await scenario.recover(source, [a, b]);
    scenario.start(a, b);
    await scenario.until("they stop", 20_000, () => {
      expect([a.member?.leader ?? 0n, b.member?.leader ?? 0n]).toEqual([0n, 0n]);
      return hasStopped(a) && hasStopped(b);
    });
  });

  test.each([
    { members: 3, downCount: 0 },
    { members: 5, downCount: 1 },
  ])("stops if it has missed its real removal: %j", async ({ members, downCount }) => {
    const { scenario, nodes } = await founded({ members });
    const [leader, removed, ...rest] = nodes;
    await scenario.run(6000);
    scenario.stop(...rest.slice(0, downCount));
    scenario.separate([removed], [leader, ...rest]);
    expect((await scenario.call(leader, clusterService.memberRemove, { id: removed.memberId })).kind).toBe("ok");
    scenario.cluster.fabric.heal();
    await scenario.until("it stops", 7000, () => hasStopped(removed));
  });
});

test("a source that has stored its plan drops it if the lost members have returned", async () => {
  const { scenario, nodes } = await founded();
  const [a, source, b] = nodes;
  scenario.stop(a, b);
  await scenario.plan(source);
  const request = { action: "apply", source: String(source.memberId), lost: [a.name, b.name], timeMs: 0 };
  expect((await scenario.ask(source, request)).kind).toBe("accepted");
  scenario.stop(source);
  scenario.start(a, b);
  await scenario.serves(a, b);
  const revision = await scenario.write(a);
  scenario.start(source);
  await scenario.serves(source);
  expect(await scenario.revisionOf(source, "key-16")).toBe(revision);
  expect(source.member.membership.voters()).toHaveLength(3);
});
