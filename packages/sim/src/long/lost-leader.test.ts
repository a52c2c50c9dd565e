/** What clients see when a leader's disk hangs or seems to, when it dies with their requests, and when all members do. */

import { auth, cluster, kv, lease } from "@etcd-ts/api";
import { describe, expect, test } from "vitest";
import type { CallMethod, CallOutcome } from "../client.js";
import type { Node } from "../cluster.js";
import { electionMs, heartbeatMs, Scenario } from "../testing/scenario.js";
import { bytesOf } from "../text.js";

const stallMs = 30_000;

describe.each([1, 2, 3, 4, 5])("the leader's disk hangs, seed %i", (seed) => {
  test("another member leads soon, puts go on, and the old leader follows", async () => {
    const scenario = new Scenario(seed);
    const old = await scenario.leader();
    scenario.hang(old);
    const hungAt = scenario.world.now;
    const followers = scenario.cluster.nodes.filter((node) => node !== old);
    // Somebody must write for a disk to be late.
    void scenario.put(old, 100);
    await scenario.until("another leader", 3 * electionMs, () =>
      followers.some((node) => node.member?.isLeader === true),
    );
    for (const node of followers) expect(await scenario.put(node)).toMatchObject({ kind: "ok" });
    while (scenario.world.now < hungAt + stallMs) {
      await scenario.world.runUntil(scenario.world.now + 500);
      for (const node of followers) expect(await scenario.put(node)).toMatchObject({ kind: "ok" });
      expect(old.member?.isLeader).toBe(false);
    }
  });

  test("with nobody to take over it says so", async () => {
    const scenario = new Scenario(seed);
    const old = await scenario.leader();
    const [other, gone] = scenario.cluster.nodes.filter((node) => node !== old);
    scenario.cluster.crash(gone as Node, { losesPower: false, downMs: 1e9 });
    expect(await scenario.put(old)).toMatchObject({ kind: "ok" });
    scenario.hang(old);
    void scenario.put(old, 100);
    await scenario.until("no leader", 3 * electionMs, () => old.member?.leader === 0n);
    expect(await scenario.put(old, 3 * electionMs)).toMatchObject({
      kind: "refused",
      message: "etcdserver: no leader",
    });
    expect(await scenario.get(old)).toMatchObject({ kind: "refused", message: "etcdserver: no leader" });
    await scenario.until("its follower noticed", 5 * electionMs, () => other?.member?.leader === 0n);
  });
});

describe.each([1, 2, 3, 4, 5])("the machine of all members is busy, seed %i", (seed) => {
  test("the leader's disk is not blamed, and it goes on leading", async () => {
    const scenario = new Scenario(seed);
    const leader = await scenario.leader();
    for (let round = 0; round < 10; round++) {
      // The write is on its way to the disk, and ends long before any loop runs again.
      const reached = (): void => {
        for (const { running } of scenario.cluster.nodes) running?.incarnation.pause(1.5 * electionMs);
      };
      leader.machine.aim = { step: "sync", reached };
      expect(await scenario.put(leader, 3 * electionMs)).toMatchObject({ kind: "ok" });
      expect(leader.machine.aim).toBeUndefined();
      expect(scenario.cluster.leader).toBe(leader);
    }
  });
});

describe.each([1, 2, 3, 4, 5])("the leader dies with requests, seed %i", (seed) => {
  test("none waits much longer than for the next leader", async () => {
    const scenario = new Scenario(seed);
    const old = await scenario.leader();
    const followers = scenario.cluster.nodes.filter((node) => node !== old);
    const [asked] = followers as [Node];
    await scenario.until("the follower serves", 5000, () => asked.serving);
    expect(await scenario.put(asked)).toMatchObject({ kind: "ok" });
    scenario.vanish(old);

    const key = bytesOf("k");
    const answered = new Map<string, CallOutcome<unknown>>();
    const begin = <Init, Response>(method: CallMethod<Init, Response>, request: Init): void =>
      scenario.begin(asked, method, request, (outcome) => answered.set(method.path, outcome));
    begin(kv.put, { key });
    begin(kv.deleteRange, { key });
    begin(kv.txn, { success: [{ request: { kind: "requestPut", value: { key } } }] });
    begin(kv.compact, { revision: 1 });
    begin(kv.range, { key });
    begin(lease.leaseGrant, { id: 1n, ttl: 60 });
    begin(auth.userAdd, { name: "u", password: "p" });
    begin(cluster.memberAdd, { peerUrls: ["http://new:2380"], isLearner: true });
    await scenario.until("another leader", 10 * electionMs, () =>
      followers.some((node) => node.member?.isLeader === true),
    );
    await scenario.until("all are answered", electionMs, () => answered.size === 8);
    const fates = new Map(
      [...answered].map(([path, outcome]) => [path, outcome.kind === "refused" ? outcome.message : outcome.kind]),
    );
    expect(fates.get(kv.put.path)).toBe("ok");
    expect([...fates.values()]).not.toContain("lost");
  });
});

describe.each([1, 2, 3, 4, 5])("a leader holds appends back from a spare, seed %i", (seed) => {
  const heldMsMax = 200;

  async function pacing(): Promise<{ scenario: Scenario; leader: Node; spare: Node; needed: Node }> {
    const scenario = new Scenario(seed, {
      heldMsMax,
      preVote: true,
      snapshotCatchupEntries: 2,
      inflightMessagesMax: 512,
    });
    const leader = await scenario.leader();
    const followers = scenario.cluster.nodes.filter((node) => node !== leader);
    const lagOf = (node: Node): number => (leader.member?.appliedIndex ?? 0) - (node.member?.appliedIndex ?? 0);
    await scenario.world.runUntil(scenario.world.now + electionMs);
    for (let i = 0; i < 200; i++) {
      expect(await scenario.put(leader)).toMatchObject({ kind: "ok" });
      const [needed, spare] = followers.toSorted((a, b) => lagOf(a) - lagOf(b)) as [Node, Node];
      if (lagOf(spare) >= lagOf(needed) + 4) return { scenario, leader, spare, needed };
    }
    throw new Error("no follower lags");
  }

  test("the spare needs no snapshot, however little of the log is kept", async () => {
    const { scenario, leader } = await pacing();
    for (let i = 0; i < 350; i++) expect(await scenario.put(leader)).toMatchObject({ kind: "ok" });
    expect(scenario.logged).not.toContain("applied snapshot");
  });

  test("when the other follower dies, a write waits for one period", async () => {
    const { scenario, leader, needed } = await pacing();
    scenario.cluster.crash(needed, { losesPower: true, downMs: 1e9 });
    expect(await scenario.put(leader, 1.5 * heldMsMax)).toMatchObject({ kind: "ok" });
  });

  test("when the leader dies, the other follower leads no later than the spare could have", async () => {
    const { scenario, leader, spare, needed } = await pacing();
    scenario.vanish(leader);
    await scenario.until("one gives up", 3 * electionMs, () => needed.member?.isLeader || spare.member?.leader === 0n);
    await scenario.until("the other leads", 2 * heartbeatMs, () => needed.member?.isLeader === true);
  });
});

describe.each([1, 2, 3, 4, 5])("all members are killed and started again, seed %i", (seed) => {
  test("the one that asks for votes first is behind, and another leads at once", async () => {
    const scenario = new Scenario(seed, { headStart: true });
    await scenario.leader();
    const { nodes } = scenario.cluster;
    await scenario.until("all serve", 5000, () => nodes.every((node) => node.serving));
    const [first, ...others] = nodes.toSorted((a, b) =>
      Number((a.member?.memberId ?? 0n) - (b.member?.memberId ?? 0n)),
    ) as [Node, ...Node[]];
    const downMs = 20_000;
    const bootAt = scenario.world.now + downMs;
    scenario.cluster.crash(first, { losesPower: false, downMs });
    await scenario.until("another leader", 10 * electionMs, () =>
      others.some((node) => node.member?.isLeader === true),
    );
    expect(await scenario.put(scenario.cluster.leader as Node)).toMatchObject({ kind: "ok" });
    for (const node of others) scenario.cluster.crash(node, { losesPower: false, downMs: bootAt - scenario.world.now });
    await scenario.world.runUntil(bootAt);
    // Those that wait for it take two to four ticks more.
    await scenario.until("another leader at once", heartbeatMs, () =>
      others.some((node) => node.member?.isLeader === true),
    );
  });
});
