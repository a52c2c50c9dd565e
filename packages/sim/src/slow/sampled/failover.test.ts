/** Early elections: when they happen, when they must not, and what they mean for leases. */

import { kv, lease, maintenance } from "@etcd-ts/api";
import { describe, expect, inject, test } from "vitest";
import type { Node } from "../../cluster.js";
import type { Overrides } from "../../options.js";
import { electionMs, heartbeatMs, Scenario } from "../../testing/scenario.js";
import { bytesOf } from "../../text.js";

const seeds = inject("isFullCount") ? [1, 2, 3] : [1];

const forGood = { losesPower: false, downMs: 1e9 };

async function started(seed: number, overrides: Overrides = {}) {
  // A takeover would rightly move leadership away from a cut link.
  const scenario = new Scenario(seed, { preVote: true, takeovers: false, ...overrides });
  const leader = await scenario.leader();
  const { nodes, fabric } = scenario.cluster;
  await scenario.until("all serve", 5000, () => nodes.every((node) => node.serving));
  await scenario.run(3 * heartbeatMs);
  const followers = nodes.filter((node) => node !== leader) as [Node, Node, ...Node[]];
  const terms = () => nodes.map((node) => node.member?.raftStatus().hardState.term);
  /** Rejects connections in both directions between a node and others; returns what ends that. */
  const reject = (node: Node, others: readonly Node[]) => {
    const links = others.flatMap((other) => [
      [node.machine.host, other.machine.host] as const,
      [other.machine.host, node.machine.host] as const,
    ]);
    for (const link of links) fabric.reject(...link);
    return () => {
      for (const link of links) fabric.accept(...link);
    };
  };
  const successor = async (limitMs: number) => {
    await scenario.until("another leader", limitMs, () => followers.some((node) => node.member?.isLeader));
    return followers.find((node) => node.member?.isLeader) as Node;
  };
  return { scenario, nodes, fabric, leader, followers, terms, reject, successor };
}

describe.each(seeds)("the leader's process dies, seed %i", (seed) => {
  test.each([3, 5] as const)(
    "writes that reach the followers of %i members during the gap complete",
    async (members) => {
      const { scenario, leader, followers } = await started(seed, { members });
      scenario.cluster.crash(leader, forGood);
      await scenario.run(20);
      const diedAt = scenario.world.now;
      for (const node of followers) expect(await scenario.put(node)).toMatchObject({ kind: "ok" });
      expect(scenario.world.now - diedAt).toBeLessThan(4 * heartbeatMs);
    },
  );

  test.each([0, 1])("follower %i has the longer log and leads after one election", async (ahead) => {
    const { scenario, fabric, leader, followers, terms, successor } = await started(seed);
    const [term = 0] = terms();
    const behind = followers[1 - ahead] as Node;
    fabric.reject(behind.machine.host, leader.machine.host);
    fabric.reject(leader.machine.host, behind.machine.host);
    expect(await scenario.put(leader)).toMatchObject({ kind: "ok" });
    scenario.cluster.crash(leader, forGood);
    expect(await successor(3 * heartbeatMs)).toBe(followers[ahead]);
    expect(followers[ahead]?.member?.raftStatus().hardState.term).toBe(term + 1);
  });

  test("without pre-vote the followers wait for the election timeout", async () => {
    const { scenario, leader, followers, successor } = await started(seed, { preVote: false });
    scenario.cluster.crash(leader, forGood);
    await scenario.run(electionMs - 2 * heartbeatMs);
    for (const node of followers) expect(node.member?.leader).not.toBe(0n);
    await successor(10 * electionMs);
  });

  test("a leader that is only silent keeps its followers for the election timeout", async () => {
    const { scenario, fabric, leader, followers } = await started(seed);
    for (const node of followers) fabric.cut(leader.machine.host, node.machine.host);
    await scenario.run(electionMs - 2 * heartbeatMs);
    for (const node of followers) expect(node.member?.leader).toBe(leader.member?.memberId);
  });
});

describe.each(seeds)("a healthy leader stays, seed %i", (seed) => {
  type Started = Awaited<ReturnType<typeof started>>;
  /** Restarts the proxies in front of the nodes' peer ports; the first comes back last. */
  const restartProxies = async ({ scenario, fabric, nodes }: Started, proxied: readonly Node[], downMs: number) => {
    for (const to of proxied) for (const from of nodes) fabric.reject(from.machine.host, to.machine.host);
    await scenario.run(downMs);
    for (const to of proxied.toReversed()) {
      for (const from of nodes) fabric.accept(from.machine.host, to.machine.host);
      await scenario.run(heartbeatMs / 2);
    }
  };
  const faults: Record<string, (cluster: Started) => Promise<void>> = {
    "all its links flap": async ({ scenario, leader, followers, reject }) => {
      for (let flap = 0; flap < 12; flap++) {
        const end = reject(leader, followers);
        await scenario.run(5 * flap);
        end();
        await scenario.run(1.5 * heartbeatMs);
      }
    },
    "its links to the followers fail in turn": async ({ scenario, leader, followers, reject }) => {
      for (let flap = 0; flap < 10; flap++) {
        const end = reject(leader, [followers[flap % 2] as Node]);
        await scenario.run(200 + 13 * flap);
        end();
      }
    },
    "its proxy is down for longer than an election timeout": (cluster) =>
      restartProxies(cluster, [cluster.leader], 3 * electionMs),
    "the proxies of all members restart": async (cluster) => {
      for (const downMs of [50, 150, 400]) {
        await restartProxies(cluster, [cluster.leader, ...cluster.followers], downMs);
        await cluster.scenario.run(electionMs);
      }
    },
    "a firewall rejects everything between all members": async ({ scenario, leader, followers, reject }) => {
      const [endOfLeader, endOfFollowers] = [reject(leader, followers), reject(followers[0], [followers[1]])];
      await scenario.run(2 * heartbeatMs);
      endOfFollowers();
      await scenario.run(3 * heartbeatMs);
      endOfLeader();
    },
    "one follower takes it for dead": async ({ scenario, leader, followers, reject }) => {
      const end = reject(leader, [followers[0]]);
      await scenario.until("the follower forgets it", 2 * heartbeatMs, () => followers[0].member?.leader === 0n);
      await scenario.run(3 * electionMs);
      end();
    },
  };

  test.each(Object.entries(faults))("when %s", async (_name, inject) => {
    const cluster = await started(seed);
    const { scenario, nodes, leader, terms } = cluster;
    const before = terms();
    await inject(cluster);
    await scenario.run(electionMs);
    expect(terms()).toEqual(before);
    expect(scenario.cluster.leader).toBe(leader);
    for (const node of nodes) expect(await scenario.put(node)).toMatchObject({ kind: "ok" });
  });
});

describe.each(seeds)("the leader is alive behind a rejecting firewall, seed %i", (seed) => {
  const ttl = 3;

  test.each([false, true])("a lease outlasts its last renewal; leadership moves again: %s", async (movesAgain) => {
    const { scenario, leader, followers, reject, successor } = await started(seed);
    const id = 7n;
    expect(await scenario.call(leader, lease.leaseGrant, { id, ttl })).toMatchObject({ kind: "ok" });
    await scenario.run(heartbeatMs);
    reject(leader, followers);
    const rejectedAt = scenario.world.now;
    let renewedAt = 0;
    const renew = (): void => {
      const sentAt = scenario.world.now;
      leader.running?.incarnation.run(() => {
        leader.member?.leases.renew(id, (result) => {
          if ("ttl" in result) renewedAt = Math.max(renewedAt, sentAt);
        });
      });
      scenario.world.schedule(50, renew);
    };
    renew();
    const next = await successor(3 * heartbeatMs);
    if (movesAgain) {
      const targetId = followers.find((node) => node !== next)?.member?.memberId ?? 0n;
      expect(await scenario.call(next, maintenance.moveLeader, { targetId })).toMatchObject({ kind: "ok" });
      // A Go member in its place would extend leases by one election timeout only.
      expect(scenario.world.now + electionMs).toBeGreaterThan(rejectedAt + 2 * electionMs);
    }
    await scenario.until("the lease expires", 10_000, () => next.member?.lessor.exists(id) === false);
    expect(renewedAt).toBeGreaterThanOrEqual(rejectedAt);
    expect(renewedAt).toBeLessThan(rejectedAt + electionMs);
    // A Go member in the old leader's place would have renewed for up to two election timeouts.
    expect(scenario.world.now).toBeGreaterThan(rejectedAt + 2 * electionMs + ttl * 1000);
  });
});

test.each(seeds)("a write that a follower forwards late is passed on by the resigned leader, seed %i", async (seed) => {
  const { scenario, fabric, leader, followers } = await started(seed, { members: 5 });
  for (const follower of followers) expect(await scenario.put(follower)).toMatchObject({ kind: "ok" });
  const outcomes: string[] = [];
  leader.running?.incarnation.schedule(0, () => {
    void leader.member?.resign().then(() => scenario.cluster.crash(leader, forGood));
  });
  const late = followers.at(-1) as Node;
  fabric.cut(late.machine.host, leader.machine.host);
  scenario.begin(late, kv.put, { key: bytesOf("late") }, ({ kind }) => outcomes.push(kind));
  await scenario.run(electionMs / 3);
  expect(scenario.cluster.leader).not.toBe(leader);
  fabric.heal();
  await scenario.until("the write ends", 2 * electionMs, () => outcomes.length > 0);
  expect(outcomes).toEqual(["ok"]);
});

test.each(seeds)("no write or read fails or is repeated while the leader resigns and stops, seed %i", async (seed) => {
  const { scenario, nodes, leader, followers } = await started(seed);
  const key = bytesOf("k");
  const outcomes: string[] = [];
  let calls = 0;
  let drained = 0;
  let hasResigned = false;
  leader.running?.incarnation.schedule(10, () => {
    void leader.member?.resign().then(() => {
      hasResigned = true;
    });
  });
  for (let ms = 0; ms < 50; ms++) {
    for (const node of nodes) {
      const record = ({ kind }: { kind: string }): void => {
        outcomes.push(kind);
        if (node === leader) drained++;
      };
      scenario.begin(node, kv.put, { key }, record);
      scenario.begin(node, kv.range, { key }, record);
      calls += 2;
    }
    await scenario.run(1);
  }
  await scenario.until("it has resigned and drained", electionMs, () => hasResigned && drained === calls / 3);
  expect(scenario.cluster.leader).not.toBe(leader);
  scenario.cluster.crash(leader, forGood);
  await scenario.until("all calls end", electionMs, () => outcomes.length === calls);
  expect(new Set(outcomes)).toEqual(new Set(["ok"]));
  const stored = await scenario.call(followers[0], kv.range, { key });
  expect(stored).toMatchObject({ response: { kvs: [{ version: calls / 2 }] } });
});
