/** `--leader-priority`: the cases of docs/internals/preferred-leader.md. */

import { kv, lease, maintenance } from "@etcd-ts/api";
import { describe, expect, test } from "vitest";
import type { Node } from "../cluster.js";
import type { Overrides } from "../options.js";
import { regressionOverrides, small } from "../regression/recorded-runs.js";
import { quietDisk } from "../sim-disk.js";
import { electionMs, Scenario } from "../testing/scenario.js";
import { bytesOf } from "../text.js";

const key = bytesOf("k");
const minuteMs = 60_000;
/** Long enough for a handover to a healthy member that is not paused. */
const settleMs = 14 * electionMs;
/** Slow ticks, for scenarios that take many minutes. */
const slowly = { heartbeatMs: 1000, electionMs: 5000 };

class Zones extends Scenario {
  constructor(priorities: readonly number[], overrides: Overrides = {}) {
    const sizes = { messageBytesMax: 1 << 20, inflightMessagesMax: 512, snapshotCount: 10_000 };
    super(1, { ...regressionOverrides, ...small, ...sizes, heldMsMax: 10, preVote: true, priorities, ...overrides });
  }

  get nodes() {
    return this.cluster.nodes as [Node, Node, Node, ...Node[]];
  }

  /** Waits until all members serve and `node` leads. */
  async ledBy(node: Node, limitMs = settleMs) {
    await this.until("all serve", minuteMs, () => this.nodes.every((each) => each.serving));
    await this.until(`${node.name} leads`, limitMs, () => this.cluster.leader === node);
  }

  /** Makes `node` the leader as an election might, without a hold. */
  async elect(node: Node) {
    await this.until("all serve", minuteMs, () => this.nodes.every((each) => each.serving));
    (await this.leader()).member?.moveLeader(node.memberId!, () => {});
    await this.ledBy(node);
  }

  async moveLeader(to: Node) {
    const outcome = await this.call(await this.leader(), maintenance.moveLeader, { targetId: to.memberId });
    expect(outcome).toMatchObject({ kind: "ok" });
  }

  /** Hands over as on SIGTERM, and leaves the process running. */
  async resign({ member }: Node) {
    let hasResigned = false;
    void member?.resignToStop().then(() => {
      hasResigned = true;
    });
    await this.until("it has resigned", minuteMs, () => hasResigned);
  }

  async restart(node: Node, downMs = 500) {
    this.cluster.crash(node, { losesPower: false, downMs });
    await this.until(`${node.name} serves again`, minuteMs, () => node.serving);
  }

  /** Writes through `node` for the rest of the test. */
  keepWriting(node: Node) {
    this.begin(node, kv.put, { key, value: key }, () => {});
    this.world.schedule(200, () => this.keepWriting(node));
  }

  /** Expects no election, and that the leader gives this reason. */
  async staysBecause(reason: string, durationMs = 2 * settleMs) {
    const term = () => this.cluster.leader?.member?.raftStatus().hardState.term;
    const before = term();
    await this.run(durationMs);
    expect(term()).toBe(before);
    expect([...this.reasons]).toContain(reason);
  }
}

test.each([
  [[0, 0, 0], false],
  [[0, 0, 1], true],
])("with the priorities %j, members ask each other about them: %s", async (priorities, asks) => {
  const zones = new Zones(priorities);
  await zones.elect(zones.nodes[0]);
  let requests = 0;
  for (const { member } of zones.nodes) {
    const respond = member!.preferredLeader.respond.bind(member!.preferredLeader);
    member!.preferredLeader.respond = (pauses) => {
      requests++;
      return respond(pauses);
    };
  }
  await zones.moveLeader(zones.nodes[1]);
  await zones.run(5000);
  await zones.resign(zones.nodes[1]);
  expect(requests > 0).toBe(asks);
});

test("the leader goes to the highest priority after ten election timeouts, and not to an equal one", async () => {
  const zones = new Zones([0, 1, 2, 2, 0], { members: 5 });
  await zones.elect(zones.nodes[0]);
  await zones.run(9 * electionMs);
  expect(zones.cluster.leader).toBe(zones.nodes[0]);
  await zones.run(3 * electionMs);
  const leader = await zones.leader();
  expect(zones.nodes.slice(2, 4)).toContain(leader);
  const { term } = leader.member!.raftStatus().hardState;
  await zones.run(2 * settleMs);
  expect(leader.member?.raftStatus().hardState.term).toBe(term);
});

test("after rolling restarts under load the leader is in the zone, and no call has failed", async () => {
  const zones = new Zones([1, 1, 0]);
  const [a, b, far] = zones.nodes;
  await zones.elect(far);
  await zones.call(far, lease.leaseGrant, { id: 7n, ttl: 600 });
  const outcomes = new Set<string>();
  let draining: Node | undefined;
  const load = () => {
    const note = (outcome: { kind: string }) => outcomes.add(outcome.kind === "ok" ? "ok" : JSON.stringify(outcome));
    // Calls come most often while the leader changes.
    const isChanging = zones.nodes.some(({ member }) => member?.leader === 0n || member?.raftStatus().leadTransferee);
    for (const node of zones.cluster.serving.filter((each) => each !== draining)) {
      zones.begin(node, kv.put, { key, value: key }, note);
      zones.begin(node, kv.range, { key }, note);
      zones.begin(node, lease.leaseTimeToLive, { id: 7n }, note);
    }
    zones.world.schedule(isChanging ? 2 : 100, load);
  };
  load();
  await zones.until("the leader is in the zone", settleMs, () => [a, b].includes(zones.cluster.leader!));
  for (const node of [a, b, far, far, b, a, a, b, far]) {
    await zones.resign(node);
    draining = node;
    await zones.run(500);
    await zones.restart(node);
    draining = undefined;
  }
  await zones.until("the leader is in the zone", minuteMs, () => [a, b].includes(zones.cluster.leader!));
  expect([...outcomes]).toEqual(["ok"]);
});

test("rolling restarts that are more than two hours apart build up no pause", async () => {
  const zones = new Zones([1, 1, 0], { heartbeatMs: 5000, electionMs: 25_000 });
  const [a, b, far] = zones.nodes;
  await zones.until("all serve", 10 * minuteMs, () => zones.nodes.every((each) => each.serving));
  await zones.elect(a);
  for (let round = 0; round < 2; round++) {
    await zones.run(121 * minuteMs);
    for (const node of [a, b]) {
      await zones.resign(node);
      await zones.restart(node);
      await zones.run(minuteMs);
    }
  }
  const { pauses } = far.member!.preferredLeader.respond({ pauses: new Map() });
  expect([a, b].map(({ memberId }) => pauses.get(memberId!)?.attempts)).toEqual([1, 1]);
});

test("a member that has just taken over responds to a request for a lease's time", async () => {
  const zones = new Zones([1, 0, 0]);
  const [preferred, other] = zones.nodes;
  await zones.elect(other);
  await zones.call(other, lease.leaseGrant, { id: 7n, ttl: 600 });
  // The new leader keeps the leases only once its first entry is committed.
  for (const node of zones.nodes) node.diskFaults = { ...quietDisk, latencyMs: 50 };
  await zones.ledBy(preferred);
  expect(preferred.member?.lessor.isPrimary).toBe(false);
  expect(await zones.call(preferred, lease.leaseTimeToLive, { id: 7n })).toMatchObject({ kind: "ok" });
});

describe("a failing preferred member", () => {
  test("that crashes whenever it leads is tried ever more rarely, whoever leads, and a lease expires", async () => {
    const zones = new Zones([1, 0, 0], slowly);
    const [preferred, ...others] = zones.nodes;
    await zones.elect(others[0]);
    await zones.call(others[0], lease.leaseGrant, { id: 7n, ttl: 600 });
    const ledAt: number[] = [];
    while (others[0].member?.lessor.exists(7n) !== false) {
      expect(ledAt.length).toBeLessThan(9);
      await zones.run(5000);
      if (zones.cluster.leader !== preferred) continue;
      ledAt.push(zones.world.now);
      // It is down for so long that it does not win the election.
      await zones.restart(preferred, 12_000);
      // Every member loses its memory in turn.
      await zones.run(15_000);
      await zones.restart(others[ledAt.length % 2]!);
    }
    expect(ledAt.at(-1)! - ledAt.at(-2)!).toBeGreaterThan(5 * minuteMs);
    expect([...zones.reasons]).toContain("it did not take or keep leadership");
  });

  test("whose disk hangs does not get leadership while it lags", async () => {
    const zones = new Zones([1, 0, 0]);
    await zones.elect(zones.nodes[1]);
    zones.hang(zones.nodes[0]);
    zones.keepWriting(zones.nodes[1]);
    await zones.staysBecause("it lags behind the leader");
  });

  // Without priorities the order of the ids decides between equally long logs.
  test.each([0, 1, 2])("and another one, whose disks stall when they lead, leave it to member %i", async (index) => {
    const zones = new Zones([0, 1, 2].map((each) => Number(each !== index)));
    const far = zones.nodes[index]!;
    await zones.elect(far);
    zones.keepWriting(far);
    let last = { leader: zones.cluster.leader, sinceMs: zones.world.now };
    const ledMs = () => zones.world.now - last.sinceMs;
    while (ledMs() < 30_000 && zones.world.now < 4 * minuteMs) {
      const { leader } = zones.cluster;
      if (leader !== last.leader) last = { leader, sinceMs: zones.world.now };
      // The previous leader has time to catch up.
      const stalling = leader !== far && ledMs() >= 3000 ? leader : undefined;
      for (const node of zones.nodes) {
        node.diskFaults = { ...quietDisk, stallChance: Number(node === stalling), stallMs: 1500 };
      }
      await zones.run(500);
    }
    expect(ledMs()).toBeGreaterThanOrEqual(30_000);
    expect(last.leader).toBe(far);
  });

  test("that applies late is not chosen, not even by a leader that stops", async () => {
    const zones = new Zones([0, 0, 1]);
    const [leader, other, preferred] = zones.nodes;
    await zones.elect(other);
    await zones.restart(preferred);
    const { preferredLeader } = preferred.member!;
    const respond = preferredLeader.respond.bind(preferredLeader);
    preferredLeader.respond = (pauses) => ({ ...respond(pauses), appliedIndex: 1 });
    await zones.elect(leader);
    await zones.staysBecause("it lags behind the leader", settleMs);
    await zones.resign(leader);
    expect(zones.cluster.leader).toBe(other);
  });

  test("that only the leader reaches does not delay the leader's stop", async () => {
    const zones = new Zones([0, 0, 0, 0, 1], { members: 5 });
    const [leader, ...others] = zones.nodes;
    const preferred = others.pop()!;
    await zones.elect(leader);
    for (const { machine } of others) {
      zones.cluster.fabric.cut(preferred.machine.host, machine.host);
      zones.cluster.fabric.cut(machine.host, preferred.machine.host);
    }
    await zones.run(settleMs);
    void leader.member?.resignToStop();
    await zones.until("another member leads", electionMs / 2, () => others.includes(zones.cluster.leader!));
  });

  test("that only the leader reaches is not chosen until the link is back", async () => {
    const zones = new Zones([1, 0, 0]);
    const [preferred, leader, third] = zones.nodes;
    await zones.elect(leader);
    zones.cluster.fabric.cut(preferred.machine.host, third.machine.host);
    zones.cluster.fabric.cut(third.machine.host, preferred.machine.host);
    await zones.staysBecause(`it is not connected to member ${third.memberId?.toString(16)}`);
    zones.cluster.fabric.heal();
    await zones.ledBy(preferred, 2 * settleMs);
  });
});

describe("a preferred member is not chosen", () => {
  test("while it is quarantined, not even by a leader that stops", async () => {
    const zones = new Zones([1, 0, 0]);
    const [preferred, leader, third] = zones.nodes;
    await zones.elect(leader);
    leader.member?.raiseCorrupt(preferred.memberId!, () => {});
    await zones.staysBecause("it is quarantined");
    await zones.resign(leader);
    expect(zones.cluster.leader).toBe(third);
  });

  test("while it defragments", async () => {
    const zones = new Zones([1, 0, 0]);
    const [preferred, leader] = zones.nodes;
    await zones.elect(leader);
    preferred.diskFaults = { ...quietDisk, stallChance: 1, stallMs: settleMs };
    void preferred.member?.defragment();
    await zones.staysBecause("it is defragmenting", settleMs);
  });

  test("while it stops", async () => {
    const zones = new Zones([1, 0, 0]);
    await zones.ledBy(zones.nodes[0]);
    await zones.resign(zones.nodes[0]);
    await zones.staysBecause("it is stopping");
  });

  test("when the cluster shrinks, and it hands over to the next priority", async () => {
    const zones = new Zones([0, 1, 0, 0, 2], { members: 5, join: "domain" });
    const [, next, , , surplus] = zones.nodes as Node[];
    for (const node of zones.nodes) node.flags = { "join-stable-time": "20s", "join-dead-time": "5m" };
    await zones.ledBy(surplus!, minuteMs);
    for (const node of zones.nodes) node.clusterSize = 3;
    await zones.until("it hands over", minuteMs, () => ![surplus, undefined].includes(zones.cluster.leader));
    expect(zones.cluster.leader).toBe(next);
    await zones.staysBecause("it is about to be removed", minuteMs);
    expect(next?.member?.membership.voters()).toHaveLength(3);
  });
});

describe("move-leader to a lower priority", () => {
  test("holds for ten minutes, also when both members restart", async () => {
    const zones = new Zones([1, 0, 0], slowly);
    const [preferred, target] = zones.nodes;
    await zones.elect(preferred);
    await zones.moveLeader(target);
    const endMs = zones.world.now + 10 * minuteMs;
    await zones.restart(preferred);
    await zones.restart(target);
    await zones.elect(target);
    await zones.staysBecause("an operator has moved the leader", endMs - zones.world.now - 1000);
    await zones.ledBy(preferred, 15_000);
  });

  test("holds no longer once the leader was moved back", async () => {
    const zones = new Zones([1, 0, 0]);
    const [preferred, target] = zones.nodes;
    await zones.elect(preferred);
    await zones.moveLeader(target);
    await zones.moveLeader(preferred);
    await zones.elect(target);
    await zones.ledBy(preferred);
  });
});

describe.each([1, 2])("during a hold, a leader hands over at once to the preferred member %i", (index) => {
  const causes: Record<string, (zones: Zones, leader: Node) => unknown> = {
    stops: (_zones, { member }) => void member?.resignToStop(),
    stalls: (zones, leader) => zones.hang(leader),
    "is damaged": (_zones, { member, memberId }) => member?.raiseCorrupt(memberId!, () => {}),
  };

  test.each(Object.keys(causes))("when it %s", async (cause) => {
    const zones = new Zones([0, 1, 2].map((each) => Number(each === index)));
    const [leader] = zones.nodes;
    await zones.elect(zones.nodes[index]!);
    await zones.moveLeader(leader);
    zones.keepWriting(leader);
    await zones.run(6000);
    causes[cause]?.(zones, leader);
    const limitMs = cause === "stalls" ? 1.5 * electionMs : electionMs / 2;
    await zones.until("it leads", limitMs, () => zones.nodes[index]?.member?.isLeader === true);
  });
});
