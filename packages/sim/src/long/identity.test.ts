/** Old copies of volumes, clones, wiped founders and leftover flags under `--join`. */

import { updateMemberChange } from "@etcd-ts/store";
import { describe, expect, test } from "vitest";
import { JoinScenario } from "../testing/join-scenario.js";

const force = { "force-new-cluster": "true" };
const urlsOf = (witness, id) => witness.member.membership.member(id).peerUrls;
const rivalsOf = (node) => node.member.autoMembership().rivals.map(({ kind }) => kind);

/** Two moments of a founder's first start. */
const firstMoments = {
  "whose log has no entry yet": ({ name, machine }) => machine.disk.directories.has(`/${name}/member/wal`),
  "whose database has no member table yet": ({ member }) => member !== undefined,
};

async function runToMoment({ world }, node, moment) {
  while (!firstMoments[moment](node) && world.now < 60_000) await world.runUntil(world.now + 1);
  expect(node.member?.backend.durableIndex ?? 0).toBe(0);
}

async function three(join = "urls") {
  const scenario = new JoinScenario(join);
  await scenario.settled();
  return [scenario, ...scenario.cluster.nodes];
}

/** Three members, and copies of the first one's volume from the times when it was alone and one of two. */
async function grown(join) {
  const scenario = new JoinScenario(join, 1);
  const copies = [];
  for (const size of [2, 3]) {
    await scenario.settled();
    copies.push(scenario.copyOf(scenario.cluster.nodes[0]));
    scenario.start(scenario.add(join === "domain" ? `etcd-${size - 1}` : `m${size}`, size));
    for (const node of scenario.cluster.nodes) node.clusterSize = size;
  }
  await scenario.settled();
  return [scenario, copies, ...scenario.cluster.nodes];
}

/** The only voter that is left of three, and a copy of its volume, whose database "has" or "lacks" the removals. */
async function shrunk(state) {
  const scenario = new JoinScenario("one-url");
  await scenario.settled();
  const [a] = scenario.cluster.nodes;
  const committedCopy = async () => {
    void a.member.commitBackend();
    await scenario.run(300);
    return scenario.copyOf(a);
  };
  const before = await committedCopy();
  for (const node of scenario.cluster.nodes) node.clusterSize = 1;
  await scenario.settled([a]);
  await scenario.put(a);
  const after = await committedCopy();
  return [scenario, a, state === "has" ? after : { ...after, databases: before.databases }];
}

/** Waits until the member has joined the others, and checks that it has never run under `oldId` on the way. */
async function expectRejoin(scenario, node, oldId) {
  await scenario.until("it is started", 60_000, () => node.member !== undefined);
  expect(node.member.memberId).not.toBe(oldId);
  await scenario.settled();
  expect(scenario.hasSetAside(node)).toBe(true);
}

/** A restart at which nobody responds leaves the member waiting; one with `--unsafe-rejoin` does not. */
async function expectOnlyOverrideStarts(scenario, node) {
  scenario.stop(node);
  scenario.start(node);
  expect(await scenario.startsWithin(node, 15_000)).toBe(false);
  scenario.stop(node);
  node.flags = { "unsafe-rejoin": "true" };
  scenario.start(node);
  expect(await scenario.startsWithin(node, 15_000)).toBe(true);
}

describe("an old copy of a volume", () => {
  test.each([
    ["urls", 1, "replaced"],
    ["domain", 1, "replaced"],
    ["urls", 2, "replaced"],
    ["urls", 1, "still a member"],
    ["domain", 2, "still a member"],
  ])("(%s) from size %i, whose id is %s, is set aside and never runs", async (join, size, fate) => {
    const [scenario, copies, a] = await grown(join);
    const oldId = a.memberId;
    if (fate === "replaced") await scenario.replace(a);
    scenario.mount(a, copies[size - 1]);
    scenario.start(a);
    await expectRejoin(scenario, a, oldId);
  });

  test.each(Object.keys(firstMoments))("%s is set aside and never runs", async (moment) => {
    const scenario = new JoinScenario("urls", 1);
    const [a] = scenario.cluster.nodes;
    await runToMoment(scenario, a, moment);
    const copy = scenario.copyOf(a);
    await scenario.settled();
    for (const name of ["m2", "m3"]) scenario.start(scenario.add(name, 3));
    a.clusterSize = 3;
    await scenario.settled();
    const oldId = a.memberId;
    scenario.mount(a, copy);
    scenario.start(a);
    await expectRejoin(scenario, a, oldId);
  });

  test.each(["has", "lacks"])("from after a shrink to 1, which its database %s, never runs", async (state) => {
    const [scenario, a, copy] = await shrunk(state);
    for (const node of scenario.cluster.nodes) node.clusterSize = 3;
    await scenario.settled();
    const oldId = a.memberId;
    scenario.mount(a, copy);
    scenario.start(a);
    await expectRejoin(scenario, a, oldId);
  });

  test("stays in place without a quorum, and is not used after a restart at which nobody responds", async () => {
    const [scenario, [copy], a, b, c] = await grown("urls");
    const oldId = a.memberId;
    await scenario.replace(a);
    scenario.vanish(b);
    scenario.mount(a, copy);
    scenario.start(a);
    expect(await scenario.startsWithin(a, 15_000)).toBe(false);
    scenario.stop(a, c);
    scenario.start(a);
    expect([await scenario.startsWithin(a, 15_000), scenario.hasSetAside(a)]).toEqual([false, false]);
    scenario.cluster.fabric.heal();
    scenario.start(b, c);
    await expectRejoin(scenario, a, oldId);
  });

  test("is found out when all members start together", async () => {
    const [scenario, [copy], a, b, c] = await grown("domain");
    const oldId = a.memberId;
    scenario.stop(b, c);
    scenario.mount(a, copy);
    scenario.start(a, b, c);
    await expectRejoin(scenario, a, oldId);
  });

  test.each(["replaced", "still a member"])("that leads alone stops once it reaches the others (%s)", async (fate) => {
    const [scenario, [copy], a, b] = await grown("urls");
    const oldId = a.memberId;
    if (fate === "replaced") await scenario.replace(a);
    scenario.isolate(a);
    scenario.mount(a, copy);
    scenario.start(a);
    await scenario.until("it serves", 20_000, () => a.serving);
    for (let count = 0; count < 30; count++) await scenario.put(a);
    scenario.cluster.fabric.heal();
    await scenario.until("it stops", 1000, () => !a.serving);
    await expectRejoin(scenario, a, oldId);
    expect((await scenario.get(b)).response.count).toBe(0);
  });

  test.each([
    ["a later", 2],
    ["its own", 0],
  ])("that leads alone stops, and never follows, when a leader of %s term gives no evidence", async (_, restarts) => {
    const [scenario, [copy], a, b, c] = await grown("urls");
    const oldId = a.memberId;
    const leader = () => [b, c].find(({ member }) => member?.isLeader);
    scenario.isolate(a);
    scenario.mount(a, copy);
    await scenario.until("the others have a leader", 20_000, leader);
    for (let round = 0; round < restarts; round++) {
      scenario.stop(b, c);
      scenario.start(b, c);
      await scenario.until("they have a leader again", 20_000, leader);
    }
    scenario.start(a);
    await scenario.until("it serves", 20_000, () => a.serving);
    const { member } = a;
    const termOf = (each) => each.raftStatus().hardState.term;
    const term = termOf(member);
    expect(Math.sign(termOf(leader().member) - term)).toBe(Math.sign(restarts));
    // Its own requests for evidence do not get through.
    scenario.cluster.fabric.heal();
    for (const { machine } of [b, c]) scenario.cluster.fabric.reject(a.machine.host, machine.host);
    await scenario.until("it stops or follows", 60_000, () => !a.serving || !member.isLeader);
    expect([a.serving, termOf(member)]).toEqual([false, term]);
    scenario.cluster.fabric.heal();
    await expectRejoin(scenario, a, oldId);
  });

  test("is not assumed of the only voter when the leader that it has removed calls", async () => {
    const [scenario, ...nodes] = await three();
    const a = nodes.find(({ member }) => !member.isLeader);
    scenario.isolate(a);
    scenario.stop(a);
    a.flags = force;
    scenario.start(a);
    await scenario.until("it serves", 20_000, () => a.serving);
    const { member } = a;
    scenario.cluster.fabric.heal();
    for (const { machine } of nodes) scenario.cluster.fabric.reject(a.machine.host, machine.host);
    await scenario.run(5000);
    expect([a.member === member, member.isLeader]).toEqual([true, true]);
  });

  test("of each of two replaced members makes no quorum", async () => {
    const [scenario, a, b] = await three();
    const copies = [a, b].map((node) => scenario.copyOf(node));
    for (const node of [a, b]) await scenario.replace(node);
    for (const [index, node] of [a, b].entries()) scenario.mount(node, copies[index]);
    scenario.start(a, b);
    expect([await scenario.startsWithin(a, 10_000), b.member]).toEqual([false, undefined]);
  });

  test.each([1, 2])("on %i of three members elects nobody who lacks what the third has committed", async (count) => {
    const [scenario, ...nodes] = await three();
    const c = await scenario.leader();
    const [a, b] = nodes.filter((node) => node !== c);
    const copies = [a, b].map((node) => scenario.copyOf(node));
    if (count === 1) scenario.stop(b);
    // The second write makes the commit of the first one durable.
    for (const _ of [1, 2]) expect((await scenario.put(c)).kind).toBe("ok");
    scenario.stop(...nodes);
    for (const [index, node] of [a, b].slice(0, count).entries()) scenario.mount(node, copies[index]);
    scenario.start(c);
    await scenario.until("it is started", 1000, () => c.member !== undefined);
    scenario.start(a, b);
    await scenario.until("they are started", 1000, () => a.member !== undefined && b.member !== undefined);
    scenario.isolate(c);
    await scenario.run(5000);
    expect(scenario.cluster.leader?.name).toBeUndefined();
    scenario.cluster.fabric.heal();
    await scenario.settled();
    expect((await scenario.get(a)).response.count).toBe(1);
  });

  test("loses nothing by power cuts on its way back", async () => {
    const [scenario, [copy], a] = await grown("domain");
    const oldId = a.memberId;
    scenario.mount(a, copy);
    for (let cut = 0; cut < 12; cut++) {
      // Each start gets a few durable steps further than the one before.
      let left = 1 + (cut % 4);
      const aim = () => {
        if (--left > 0) a.machine.aim = { step: "sync", reached: aim };
        else scenario.world.schedule(0, () => scenario.cluster.crash(a, { losesPower: true, downMs: 1e9 }));
      };
      a.machine.aim = { step: "sync", reached: aim };
      scenario.start(a);
      await scenario.until("a power cut", 20_000, () => a.running === undefined || a.serving);
      expect(a.member?.memberId).not.toBe(oldId);
    }
    a.machine.aim = undefined;
    scenario.start(a);
    await expectRejoin(scenario, a, oldId);
  });

  test("of an earlier cluster waits, and keeps its files", async () => {
    const [scenario, [copy], a, b, c] = await grown("domain");
    for (const node of [a, b, c]) scenario.mount(node);
    scenario.start(a, b, c);
    await scenario.settled();
    scenario.mount(a, copy);
    await scenario.run(3000);
    scenario.start(a);
    expect([await scenario.startsWithin(a, 10_000), scenario.hasSetAside(a)]).toEqual([false, false]);
    expect(rivalsOf(b)).toEqual(["other-cluster"]);
    scenario.stop(b, c);
    expect(await scenario.startsWithin(a, 15_000)).toBe(false);
    await expectOnlyOverrideStarts(scenario, a);
  });
});

describe("the only founder of three members", () => {
  test.each(["stop", "vanish"])("is wiped while another is down (%s), and founds no second cluster", async (how) => {
    const [scenario, a, b, c] = await three("one-url");
    const { clusterId } = c.member;
    scenario[how](b);
    scenario.mount(a);
    await scenario.run(4000);
    scenario.start(a);
    expect(await scenario.startsWithin(a, 15_000)).toBe(false);
    scenario.stop(c);
    expect(await scenario.startsWithin(a, 15_000)).toBe(false);
    scenario.cluster.fabric.heal();
    scenario.start(b, c);
    await scenario.settled();
    expect(a.member.clusterId).toBe(clusterId);
  });

  test("founds none beside members whose logs are lost, and does once they are wiped too", async () => {
    const [scenario, a, b, c] = await three("one-url");
    scenario.stop(b, c);
    for (const { name, machine } of [b, c]) machine.disk.put(`/${name}/member/WAL_LOST`, new Uint8Array(1));
    scenario.mount(a);
    scenario.start(a, b, c);
    expect(await scenario.startsWithin(a, 15_000)).toBe(false);
    for (const node of [b, c]) scenario.mount(node);
    scenario.start(b, c);
    await scenario.settled();
  });

  test("founds none beside members that only Raft's requests tell of", async () => {
    const [scenario, a] = await three("one-url");
    const staticFlags = { join: "", "cluster-size-file": "", "join-token-file": "" };
    for (const node of scenario.cluster.nodes.slice(1)) {
      node.flags = { ...staticFlags, "join-stable-time": "10s", "join-dead-time": "5m" };
      scenario.stop(node);
      scenario.start(node);
    }
    scenario.mount(a);
    scenario.start(a);
    expect(await scenario.startsWithin(a, 15_000)).toBe(false);
  });

  test("founds no cluster while it is cut off, and is reported by both sides if a lower size lets it", async () => {
    const [scenario, a, b] = await three("one-url");
    scenario.isolate(a);
    scenario.mount(a);
    scenario.start(a);
    expect(await scenario.startsWithin(a, 20_000)).toBe(false);
    a.clusterSize = 1;
    await scenario.until("a second cluster", 20_000, () => a.serving);
    a.clusterSize = 3;
    scenario.cluster.fabric.heal();
    await scenario.run(2000);
    expect([rivalsOf(a)[0], rivalsOf(b), (await scenario.put(b)).kind]).toEqual([
      "other-cluster",
      ["other-cluster"],
      "ok",
    ]);
    await scenario.replace(a);
  });
});

describe("a clone of a member's volume", () => {
  const clone = (scenario, original, flags = {}) => {
    const node = scenario.add("m4", original.clusterSize);
    scenario.mount(node, scenario.copyOf(original));
    node.flags = flags;
    return node;
  };

  test.each([
    ["its own name and URL", {}],
    ["the same name", { name: "m3" }],
    ["the same name and URL", { name: "m3", "initial-advertise-peer-urls": "http://m3:2380" }],
  ])("with %s never starts, even after the original has stopped", async (_, flags) => {
    const [scenario, , , c] = await three();
    const d = clone(scenario, c, flags);
    scenario.start(d);
    expect(await scenario.startsWithin(d, 5000)).toBe(false);
    expect(c.serving).toBe(true);
    scenario.stop(c, d);
    scenario.start(d);
    expect(await scenario.startsWithin(d, 5000)).toBe(false);
  });

  test("does not start when it reaches nobody", async () => {
    const [scenario, , , c] = await three();
    const d = clone(scenario, c);
    scenario.isolate(d);
    scenario.start(d);
    expect(await scenario.startsWithin(d, 15_000)).toBe(false);
  });

  test("with the same flags stops when the original returns", async () => {
    const [scenario, a, b, c] = await three();
    const d = clone(scenario, c, { name: "m3", "initial-advertise-peer-urls": c.peerUrl });
    scenario.stop(c);
    for (const { machine } of [a, b]) scenario.cluster.fabric.reject(d.machine.host, machine.host);
    scenario.start(d);
    expect(await scenario.startsWithin(d, 5000)).toBe(true);
    scenario.start(c);
    await scenario.until("the clone stops", 1000, () => d.member === undefined);
    expect(await scenario.startsWithin(d, 5000)).toBe(false);
    await scenario.settled([a, b, c]);
  });

  test("takes over after `member update`, and then the volume at the old URL does not start", async () => {
    const [scenario, a, b, c] = await three();
    scenario.stop(c);
    const d = clone(scenario, c);
    scenario.start(d);
    expect(await scenario.startsWithin(d, 3000)).toBe(false);
    expect(rivalsOf(a)).toEqual(["held"]);
    a.member.proposeConfChange(updateMemberChange(c.memberId, [d.peerUrl]), () => {});
    await scenario.settled([a, b, d]);
    expect(d.memberId).toBe(c.memberId);
    scenario.stop(d);
    scenario.start(c);
    expect(await scenario.startsWithin(c, 5000)).toBe(false);
  });

  test("takes over with --unsafe-rejoin, but not from a running original", async () => {
    const [scenario, a, b, c] = await three();
    const d = clone(scenario, c, { "unsafe-rejoin": "true" });
    scenario.start(d);
    expect(await scenario.startsWithin(d, 3000)).toBe(false);
    scenario.stop(c);
    scenario.mount(d, scenario.copyOf(c));
    scenario.start(d);
    await scenario.settled([a, b, d]);
    await scenario.until("the new URL", 5000, () => urlsOf(a, c.memberId).join() === d.peerUrl);
  });

  test("of the only voter starts only in its place, and then grows", async () => {
    const scenario = new JoinScenario("urls", 1);
    await scenario.settled();
    const [a] = scenario.cluster.nodes;
    const d = clone(scenario, a);
    scenario.start(d);
    expect(await scenario.startsWithin(d, 3000)).toBe(false);
    scenario.stop(a);
    scenario.mount(d, scenario.copyOf(a));
    d.clusterSize = a.clusterSize = 2;
    scenario.mount(a);
    scenario.start(d, a);
    await scenario.settled();
    expect(urlsOf(a, d.memberId)).toEqual([d.peerUrl]);
  });

  test.each(["has", "lacks"])("of the only voter after a shrink, which its database %s, moves", async (state) => {
    const [scenario, a, copy] = await shrunk(state);
    scenario.stop(...scenario.cluster.nodes);
    const d = scenario.add("m4", 1);
    scenario.mount(d, copy);
    scenario.start(d);
    await scenario.until("it has moved", 20_000, () => d.serving && urlsOf(d, a.memberId).join() === d.peerUrl);
  });

  const founders = [1, 3].flatMap((size) => Object.keys(firstMoments).map((moment) => [size, moment]));
  test.each(founders)("of a founder of %i, %s, is known as one", async (size, moment) => {
    const scenario = new JoinScenario("urls", size);
    const [a] = scenario.cluster.nodes;
    await runToMoment(scenario, a, moment);
    const d = clone(scenario, a, { name: a.name });
    scenario.stop(a);
    scenario.start(d);
    expect(await scenario.startsWithin(d, 15_000)).toBe(size === 1);
    if (size === 1)
      await scenario.until("it has moved", 20_000, () => d.serving && urlsOf(d, d.memberId).join() === d.peerUrl);
  });

  test.each(["starts", "runs"])(
    "of the only voter keeps its place from the old volume that %s beside it",
    async (how) => {
      const scenario = new JoinScenario("urls", 1);
      await scenario.settled();
      const [a] = scenario.cluster.nodes;
      const d = clone(scenario, a);
      if (how === "starts") scenario.stop(a);
      else scenario.isolate(a);
      scenario.start(d);
      await scenario.until("it has moved", 20_000, () => d.serving && urlsOf(d, d.memberId).join() === d.peerUrl);
      expect((await scenario.put(d)).kind).toBe("ok");
      if (how === "starts") scenario.start(a);
      else scenario.cluster.fabric.heal();
      await scenario.run(15_000);
      expect([a.serving, d.serving]).toEqual([false, true]);
      scenario.stop(d);
      expect(await scenario.startsWithin(a, 15_000)).toBe(false);
      await expectOnlyOverrideStarts(scenario, a);
    },
  );
});

describe("silence proves nothing", () => {
  test("a bare majority starts", async () => {
    const [scenario, a, b, c] = await three();
    scenario.vanish(c);
    scenario.stop(a, b);
    scenario.start(a, b);
    await scenario.until("both serve", 10_000, () => a.serving && b.serving);
  });

  test("a restart beside a leader does not wait for a member that is switched off", async () => {
    const scenario = new JoinScenario("urls", 5);
    await scenario.settled();
    const leader = await scenario.leader();
    const [gone, node] = scenario.cluster.nodes.filter((each) => each !== leader);
    scenario.vanish(gone);
    scenario.stop(node);
    scenario.start(node);
    expect(await scenario.startsWithin(node, 500)).toBe(true);
  });

  test("members whose stored URLs lead to them under other names start, and keep those", async () => {
    const [scenario, ...nodes] = await three();
    scenario.stop(...nodes);
    for (const node of nodes) node.flags = { "initial-advertise-peer-urls": `http://alias-${node.name}:2380` };
    scenario.start(...nodes);
    await scenario.settled();
    await scenario.run(2000);
    expect(nodes.flatMap((node) => urlsOf(node, node.memberId))).toEqual(nodes.map(({ peerUrl }) => peerUrl));
  });
});

describe("--force-new-cluster", () => {
  async function recovered() {
    const [scenario, a, b, c] = await three();
    for (const node of [a, b, c]) node.flags = force;
    for (const node of [b, c]) scenario.mount(node);
    scenario.stop(a);
    scenario.start(a, b, c);
    await scenario.settled();
    return [scenario, a, b, c];
  }

  test("that is left set does not act again while the others are down", async () => {
    const [scenario, ...nodes] = await recovered();
    const ids = nodes.map(({ memberId }) => memberId);
    for (const node of nodes) {
      scenario.stop(...nodes);
      scenario.start(node);
      await scenario.run(3000);
      expect(node.member.membership.voters()).toHaveLength(3);
    }
    scenario.start(...nodes);
    await scenario.settled();
    expect(nodes.map(({ memberId }) => memberId)).toEqual(ids);
  });

  test("acts again when the others have lost their data, or after a start without it", async () => {
    const [scenario, a, b, c] = await recovered();
    for (const node of [b, c]) scenario.mount(node);
    scenario.stop(a);
    scenario.start(a, b, c);
    await scenario.settled();
    scenario.stop(b, c);
    for (const flags of [{}, force]) {
      scenario.stop(a);
      a.flags = flags;
      scenario.start(a);
      await scenario.run(3000);
    }
    await scenario.settled([a]);
  });

  test("is ignored on the only founder while the others run", async () => {
    const [scenario, a, b] = await three("one-url");
    const { memberId } = b;
    a.flags = force;
    scenario.stop(a);
    scenario.start(a);
    await scenario.settled();
    expect(b.memberId).toBe(memberId);
  });

  test("on all members at once does not make three clusters", async () => {
    const [scenario, ...nodes] = await three();
    scenario.stop(...nodes);
    for (const node of nodes) node.flags = force;
    scenario.start(...nodes);
    await scenario.settled();
    expect(nodes.filter((node) => scenario.hasSetAside(node))).toEqual([]);
  });

  test("on an old copy that was cut off does not remove the cluster that went on", async () => {
    const [scenario, a, b, c] = await three();
    const [copy, oldId, ids] = [scenario.copyOf(a), a.memberId, [b.memberId, c.memberId]];
    await scenario.replace(a);
    scenario.isolate(a);
    scenario.mount(a, copy);
    a.flags = force;
    scenario.start(a);
    await scenario.until("a second cluster", 20_000, () => a.serving);
    scenario.cluster.fabric.heal();
    await scenario.until("it stops", 2000, () => !a.serving);
    await expectRejoin(scenario, a, oldId);
    expect([b.memberId, c.memberId, b.restarts, c.restarts]).toEqual([...ids, 1, 1]);
  });
});
