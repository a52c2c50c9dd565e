/** A second cluster with the same join token, reused addresses, and addresses that change under `--join`. */

import { removeMemberChange, updateMemberChange } from "@etcd-ts/store";
import { describe, expect, test } from "vitest";
import { JoinScenario } from "../testing/join-scenario.js";

const force = { "force-new-cluster": "true" };
const withoutJoin = {
  ...{ join: "", "cluster-size-file": "", "join-token-file": "" },
  ...{ "join-stable-time": "10s", "join-dead-time": "5m" },
};
const rivalsOf = (node) => node.member.autoMembership().rivals.map(({ kind }) => kind);
const joinOf = (...nodes) => ({ join: nodes.map(({ peerUrl }) => peerUrl).join() });
const livesOf = (nodes) => nodes.map(({ memberId, restarts, serving }) => ({ memberId, restarts, serving }));
const urlsOf = ({ member }) =>
  member.membership
    .members()
    .flatMap(({ peerUrls }) => peerUrls)
    .sort();

async function production(size = 3, flags = {}, join = "urls") {
  const scenario = new JoinScenario(join, size);
  for (const node of scenario.cluster.nodes) node.flags = flags;
  await scenario.settled();
  return [scenario, ...scenario.cluster.nodes];
}

function startFounders(scenario, names, flags = {}) {
  const nodes = names.map((name) => scenario.add(name, names.length));
  for (const node of nodes) node.flags = { ...joinOf(...nodes), ...flags };
  scenario.start(...nodes);
  return nodes;
}

async function forcedCopy(scenario, original, name, flags = {}) {
  const copy = scenario.add(name, 1);
  scenario.mount(copy, scenario.copyOf(original));
  copy.flags = { ...joinOf(copy), ...force, ...flags };
  scenario.start(copy);
  await scenario.settled([copy]);
  return copy;
}

/** Restarts the members together, and checks that they keep their ids and serve. */
async function expectRestartKeeps(scenario, nodes) {
  const expected = livesOf(nodes).map((life) => ({ ...life, restarts: life.restarts + 1, serving: true }));
  scenario.stop(...nodes);
  scenario.start(...nodes);
  await scenario.run(10_000);
  expect(livesOf(nodes)).toEqual(expected);
}

describe("a forced copy", () => {
  test.each([1, 3])("of one of %i members leaves them alone, also when it grows and calls them", async (size) => {
    const token = { "initial-cluster-token": "production" };
    const [scenario, ...nodes] = await production(size, token);
    const before = livesOf(nodes);
    const copy = await forcedCopy(scenario, nodes[0], "x1", token);
    expect(nodes.flatMap(rivalsOf)).toEqual([]);
    const joiner = scenario.add("x2", 2);
    joiner.flags = { ...joinOf(copy), ...token };
    scenario.start(joiner);
    await scenario.settled([copy, joiner]);
    scenario.stop(joiner);
    joiner.flags = token;
    scenario.start(joiner);
    expect((await scenario.put(nodes[0])).kind).toBe("ok");
    await scenario.run(10_000);
    expect(livesOf(nodes)).toEqual(before);
    await expectRestartKeeps(scenario, nodes);
    expect([(await scenario.get(nodes[0])).response.count, (await scenario.get(copy)).response.count]).toEqual([1, 0]);
  });

  test("at a dead member's address is not followed, and does not get the spare", async () => {
    const token = { "initial-cluster-token": "production" };
    const [scenario, a, b, c] = await production(3, token);
    scenario.stop(a, b, c);
    const copy = await forcedCopy(scenario, a, "m3", token);
    await expectRestartKeeps(scenario, [a, b]);
    const spare = scenario.add("m4", 3);
    spare.flags = token;
    scenario.start(spare);
    await scenario.settled([a, b, spare]);
    expect(urlsOf(copy)).toEqual([copy.peerUrl]);
  });
});

describe("a member that is forced in its place", () => {
  test("does not stop a working quorum, not even at that quorum's next restart", async () => {
    const [scenario, a, b, c] = await production();
    const before = livesOf([b, c]);
    scenario.isolate(a);
    scenario.stop(a);
    a.flags = force;
    scenario.start(a);
    await scenario.settled([a]);
    scenario.cluster.fabric.heal();
    await scenario.run(10_000);
    expect([livesOf([b, c]), rivalsOf(b)]).toEqual([before, ["split"]]);
    await expectRestartKeeps(scenario, [b, c]);
    await scenario.replace(a);
  });

  test("is followed by members that were down", async () => {
    const [scenario, a, b, c] = await production();
    scenario.stop(a, b, c);
    a.flags = force;
    scenario.start(a);
    await scenario.settled([a]);
    scenario.start(b, c);
    await scenario.settled();
    expect([a, b, c].map((node) => scenario.hasSetAside(node))).toEqual([false, true, true]);
  });

  test("ignores the flag beside its quorum, although its name has changed", async () => {
    const [scenario, a] = await production();
    a.flags = { ...force, "initial-cluster-token": "new" };
    await expectRestartKeeps(scenario, [a]);
    expect(urlsOf(a)).toHaveLength(3);
  });
});

describe("at a dead member's address", () => {
  test.each([[["m3"]], [["m3", "x2", "x3"]]])("the founders %j found their own cluster", async (names) => {
    const [scenario, a, b, c] = await production();
    scenario.stop(c);
    const others = startFounders(scenario, names);
    await scenario.settled(others);
    expect(others[0].member.clusterId).not.toBe(a.member.clusterId);
    expect([rivalsOf(a), rivalsOf(others[0])]).toEqual([["other-cluster"], []]);
    // The spare does not take the neighbour for its cluster while that is the only one to respond.
    scenario.stop(a, b);
    const spare = scenario.add("m4", 3);
    scenario.start(spare);
    expect(await scenario.startsWithin(spare, 10_000)).toBe(false);
    scenario.start(a, b);
    await scenario.settled([a, b, spare]);
    await scenario.run(1000);
    expect(rivalsOf(a)).toEqual([]);
  });

  test("a neighbour's quorum does not keep --force-new-cluster from acting", async () => {
    const [scenario, a, b, c] = await production();
    scenario.stop(a, b, c);
    await scenario.settled(startFounders(scenario, ["m2", "m3"]));
    a.flags = force;
    scenario.start(a);
    await scenario.settled([a]);
  });

  test("the 404 of an unrelated etcd is no sign of life", async () => {
    const [scenario, a, b, c] = await production();
    scenario.stop(c);
    await scenario.settled(startFounders(scenario, ["m3"], { ...withoutJoin, "initial-cluster": `m3=${c.peerUrl}` }));
    const spare = scenario.add("m4", 3);
    scenario.start(spare);
    await scenario.settled([a, b, spare]);
  });
});

describe("DNS gives a member of a larger cluster that has the same URLs", () => {
  /** The other cluster runs in a namespace of its own, in which m1 to m5 are x1 to x5. */
  async function twoNamespaces(size, flags) {
    const [scenario, ...nodes] = await production(size);
    const { fabric } = scenario.cluster;
    const ordinals = [1, 2, 3, 4, 5].slice(0, size + 2);
    const others = ordinals.map((ordinal) => scenario.add(`x${ordinal}`, ordinals.length));
    const urls = ordinals.map((ordinal) => `http://m${ordinal}:2380`);
    for (const [index, node] of others.entries()) {
      node.flags = { join: urls.slice(0, size).join(), "initial-advertise-peer-urls": urls[index], ...flags };
      for (const ordinal of ordinals)
        fabric.resolve({ at: node.machine.host, name: `m${ordinal}:2380`, to: `x${ordinal}:2380` });
    }
    scenario.start(...others);
    await scenario.settled(others);
    const misdirect = (prefix) => {
      for (const ordinal of ordinals)
        fabric.resolve({ at: "m1:2380", name: `m${ordinal}:2380`, to: `${prefix}${ordinal}:2380` });
    };
    return { scenario, nodes, others, misdirect };
  }

  test.each([
    [3, {}],
    [1, { "initial-cluster-token": "other" }],
  ])("and one of %i members runs on (%j)", async (size, flags) => {
    const { scenario, nodes, misdirect } = await twoNamespaces(size, flags);
    const before = livesOf(nodes);
    misdirect("x");
    await scenario.run(10_000);
    expect([livesOf(nodes), rivalsOf(nodes[0])[0]]).toEqual([before, "other-cluster"]);
  });

  test.each([1, 3])("and the same name, and one of %i members that starts only pauses", async (size) => {
    const { scenario, nodes, misdirect } = await twoNamespaces(size, {});
    const [a] = nodes;
    misdirect("x");
    scenario.stop(a);
    scenario.start(a);
    expect(await scenario.startsWithin(a, 3000)).toBe(false);
    misdirect("m");
    await expectRestartKeeps(scenario, [a]);
  });

  test("and a wiped member waits for its own", async () => {
    const { scenario, nodes, others, misdirect } = await twoNamespaces(3, { "initial-cluster-token": "other" });
    misdirect("x");
    scenario.stop(others[0]);
    for (const { machine } of others)
      scenario.cluster.fabric.resolve({ at: machine.host, name: "m1:2380", to: "m1:2380" });
    scenario.mount(nodes[0]);
    scenario.start(nodes[0]);
    expect(await scenario.startsWithin(nodes[0], 10_000)).toBe(false);
    misdirect("m");
    await scenario.settled(nodes);
  });
});

test.each([1, 3])("%i founders whose own names do not lead to themselves found a cluster", async (size) => {
  const scenario = new JoinScenario("urls", size);
  for (const { machine } of scenario.cluster.nodes) scenario.cluster.fabric.reject(machine.host, machine.host);
  await scenario.settled();
  await expectRestartKeeps(scenario, scenario.cluster.nodes);
});

test.each(["knows", "has missed"])("a volume that %s its removal waits beside a cluster founded anew", async (how) => {
  const [scenario, a] = await production(1, {}, "domain");
  const b = scenario.add("etcd-1", 2);
  scenario.start(b);
  await scenario.settled();
  const earlier = scenario.copyOf(b);
  b.clusterSize = 1;
  await scenario.until("it exits", 20_000, () => b.running === undefined);
  b.removed = true;
  if (how === "has missed") scenario.mount(b, earlier);
  scenario.mount(a);
  scenario.start(a);
  await scenario.settled([a]);
  a.clusterSize = b.clusterSize = 2;
  b.removed = false;
  scenario.start(b);
  if (await scenario.startsWithin(b, 10_000)) expect(b.member.clusterId).toBe(a.member.clusterId);
  else expect([rivalsOf(a), scenario.hasSetAside(b)]).toEqual([["other-cluster"], false]);
  await scenario.replace(b);
});

test("members whose addresses have all changed find each other with --unsafe-rejoin", async () => {
  const [scenario, ...old] = await production();
  await scenario.put(old[0]);
  scenario.stop(...old);
  const nodes = old.map(({ name }) => scenario.add(`new-${name}`, 3));
  for (const [index, node] of nodes.entries()) {
    scenario.mount(node, scenario.copyOf(old[index]));
    node.flags = { ...joinOf(...nodes), "unsafe-rejoin": "true" };
  }
  // The last one comes when the others have a leader already.
  scenario.start(nodes[0], nodes[1]);
  await scenario.run(8000);
  scenario.start(nodes[2]);
  await scenario.settled(nodes);
  await scenario.run(2000);
  expect(urlsOf(nodes[0])).toEqual(nodes.map(({ peerUrl }) => peerUrl));
  for (const node of nodes) node.flags = joinOf(...nodes);
  await expectRestartKeeps(scenario, nodes);
  expect((await scenario.get(nodes[2])).response.count).toBe(1);
});

test("members that have swapped addresses propose nothing until the operator frees one URL", async () => {
  const [scenario, ...nodes] = await production();
  const ids = nodes.map(({ member }) => member.memberId);
  scenario.stop(...nodes);
  const volumes = nodes.map((node) => scenario.copyOf(node));
  for (const [index, node] of nodes.entries()) {
    scenario.mount(node, volumes[(index + 1) % 3]);
    node.flags = { name: nodes[(index + 1) % 3].name, "unsafe-rejoin": "true" };
  }
  scenario.start(...nodes);
  await scenario.run(15_000);
  const { member } = nodes[0];
  const { appliedIndex } = member;
  await scenario.run(5000);
  expect(member.appliedIndex).toBe(appliedIndex);
  member.proposeConfChange(updateMemberChange(ids[0], ["http://unused.invalid:2380"]), () => {});
  await scenario.run(15_000);
  for (const node of nodes) expect(member.membership.member(node.member.memberId).peerUrls).toEqual([node.peerUrl]);
});

test("a sole voter leaves the default peer URL before anybody joins", async () => {
  const url = "http://localhost:2380";
  const [scenario, a] = await production(1, {
    ...withoutJoin,
    "initial-advertise-peer-urls": url,
    "initial-cluster": `m1=${url}`,
  });
  scenario.cluster.fabric.resolve({ at: a.machine.host, name: "localhost:2380", to: a.machine.host });
  scenario.stop(a);
  a.flags = {};
  const b = scenario.add("m2", 2);
  scenario.start(a, b);
  await scenario.until("a second member", 20_000, () => a.serving && urlsOf(a).length === 2);
  expect(urlsOf(a)).toEqual([a.peerUrl, b.peerUrl]);
  await scenario.settled();
});

test("a new member with another --join list joins the cluster that has most of its founders", async () => {
  const [scenario, a] = await production(1);
  const [b, c, d] = ["m2", "m3", "m4"].map((name) => scenario.add(name, 3));
  scenario.start(b, c);
  await scenario.settled([a, b, c]);
  scenario.stop(c);
  d.flags = joinOf(a, b, d);
  scenario.start(d);
  await scenario.settled([a, b, d]);
});

test.each([
  [1, { "initial-cluster-token": "production" }],
  [3, {}],
])("%i members grow by two with a longer --join list, and without a restart (%j)", async (size, flags) => {
  const [scenario, ...nodes] = await production(size, flags);
  const before = livesOf(nodes);
  const added = ["x1", "x2"].map((name) => scenario.add(name, size + 2));
  for (const node of added) node.flags = { ...joinOf(...nodes, ...added), ...flags };
  scenario.start(...added);
  await scenario.settled();
  expect(livesOf(nodes)).toEqual(before);
});

test.each([2, 3])("%i founders do not join a neighbour that has the address of one of them", async (size) => {
  const [scenario, neighbour] = await production(1);
  const founders = ["x2", "x3"].slice(0, size - 1).map((name) => scenario.add(name, size));
  for (const node of founders) node.flags = joinOf(neighbour, ...founders);
  scenario.start(...founders);
  await scenario.run(12_000);
  expect(urlsOf(neighbour)).toEqual([neighbour.peerUrl]);
  // If it was meant to grow, the step in their log does that.
  scenario.stop(neighbour);
  neighbour.flags = founders[0].flags;
  scenario.start(neighbour);
  await scenario.settled();
});

test.each(["runs", "is down"])("a member that %s follows one that is forced with another --join", async (state) => {
  const [scenario, a, b, c] = await production();
  scenario.stop(a, c);
  if (state === "runs") scenario.isolate(b);
  else scenario.stop(b);
  a.flags = { ...joinOf(a), ...force };
  scenario.start(a);
  await scenario.settled([a]);
  scenario.cluster.fabric.heal();
  if (state === "is down") scenario.start(b);
  await scenario.settled([a, b]);
});

test("a follower stays when DNS gives a copy of its cluster that has removed it", async () => {
  const [scenario, ...nodes] = await production();
  const { fabric } = scenario.cluster;
  const follower = nodes.findLast(({ member }) => !member.isLeader);
  const originals = nodes.filter((node) => node !== follower);
  const resolveToCopies = ({ machine }) => {
    for (const { name } of nodes) fabric.resolve({ at: machine.host, name: `${name}:2380`, to: `copy-${name}:2380` });
  };
  const copies = originals.map((original) => {
    const copy = scenario.add(`copy-${original.name}`, 2);
    scenario.mount(copy, scenario.copyOf(original));
    copy.flags = { "initial-advertise-peer-urls": original.peerUrl, "initial-cluster-token": "copy" };
    resolveToCopies(copy);
    return copy;
  });
  scenario.start(...copies);
  await scenario.settled(copies);
  const before = livesOf(nodes);
  resolveToCopies(follower);
  await scenario.run(5000);
  expect([livesOf(nodes), rivalsOf(follower)[0]]).toEqual([before, "split"]);
});

test.each([true, false])(
  "removing a member that is cut off shows no second cluster (it returns: %s)",
  async (returns) => {
    const [scenario, ...nodes] = await production();
    const [leader, follower] = [true, false].map((leads) => nodes.find(({ member }) => member.isLeader === leads));
    scenario.isolate(follower);
    leader.member.proposeConfChange(removeMemberChange(follower.member.memberId), () => {});
    await scenario.run(200);
    if (returns) {
      scenario.cluster.fabric.heal();
      await scenario.until("it exits", 2000, () => follower.running === undefined);
    }
    for (let round = 0; round < 24; round++) {
      await scenario.run(250);
      expect(rivalsOf(leader)).toEqual([]);
    }
  },
);

test("a neighbour that DNS gives for the leader does not say whether a lease exists", async () => {
  const [scenario, ...nodes] = await production();
  const [leader, follower] = [true, false].map((leads) => nodes.find(({ member }) => member.isLeader === leads));
  const copy = await forcedCopy(scenario, follower, "x1");
  const direct = ({ machine }) =>
    scenario.cluster.fabric.resolve({ at: follower.machine.host, name: leader.machine.host, to: machine.host });
  const results = [];
  direct(copy);
  follower.member.leases.renew(7n, (result) => results.push(result));
  await scenario.run(1000);
  expect(results).toEqual([]);
  direct(leader);
  await scenario.run(1000);
  expect(results).toEqual([{ refusal: "leaseNotFound" }]);
});
