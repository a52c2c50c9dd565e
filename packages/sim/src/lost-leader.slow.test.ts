/** What clients see when a leader's disk hangs or seems to, when it dies with their requests, and when all members do. */

import { auth, cluster, kv, lease } from "@etcd-ts/api";
import { MemberMetrics } from "@etcd-ts/server/internal";
import { describe, expect, test } from "vitest";
import { Caller, type CallMethod, type CallOutcome } from "./client.js";
import { Cluster, type Node } from "./cluster.js";
import { drawOptions, type Overrides } from "./options.js";
import { SimRandom } from "./random.js";
import { quietDisk } from "./sim-disk.js";
import { bytesOf } from "./text.js";
import { World } from "./world.js";

const heartbeatMs = 100;
const electionMs = 1000;
const stallMs = 30_000;

class Story {
  readonly world = new World();
  readonly cluster: Cluster;
  readonly logged = new Set<string>();
  readonly #caller: Caller;
  readonly #violations: string[] = [];

  constructor(seed: number, overrides: Overrides = {}) {
    const random = new SimRandom(seed, "stall");
    const drawn = drawOptions(seed, { members: 3, faults: [], operations: [] });
    const options = {
      ...drawn,
      heartbeatMs,
      electionMs,
      // A member that synced on the event loop would freeze with its disk.
      holdsUpLoop: true,
      headStart: false,
      heldMsMax: 10,
      ...overrides,
    };
    this.cluster = new Cluster(this.world, random.split("cluster"), options, {
      metrics: () => new MemberMetrics({ extensive: false }),
      violation: (reason) => this.#violations.push(reason),
      turned: () => {},
      log: (_node, _level, message) => void this.logged.add(message),
    });
    this.#caller = new Caller(this.world, random.split("caller"), 0.3);
    this.cluster.start();
  }

  put(node: Node, timeoutMs = 1000): Promise<CallOutcome<unknown>> {
    return this.#await((done) =>
      this.#caller.unary(node, kv.put, { key: bytesOf("k"), value: bytesOf("v") }, timeoutMs, done),
    );
  }

  /** Does not wait for the answer. */
  begin<Init, Response>(
    node: Node,
    method: CallMethod<Init, Response>,
    request: Init,
    done: (outcome: CallOutcome<Response>) => void,
  ): void {
    this.#caller.unary(node, method, request, 60_000, done);
  }

  get(node: Node): Promise<CallOutcome<unknown>> {
    return this.#await((done) => this.#caller.unary(node, kv.range, { key: bytesOf("k") }, 1000, done));
  }

  /** Runs until the condition holds, and fails after `limitMs`. */
  async until(what: string, limitMs: number, holds: () => boolean): Promise<void> {
    const deadline = this.world.now + limitMs;
    while (!holds()) {
      expect(this.world.now, `${what}, within ${limitMs} ms`).toBeLessThan(deadline);
      await this.world.runUntil(this.world.now + 20);
    }
    expect(this.#violations).toEqual([]);
  }

  async leader(): Promise<Node> {
    await this.until("a leader", 20_000, () => this.cluster.leader?.serving === true);
    return this.cluster.leader as Node;
  }

  /** Its disk takes up nothing more. */
  hang(node: Node): void {
    node.diskFaults = { ...quietDisk, latencyMs: 0, stallChance: 1, stallMs: 1e9 };
  }

  async #await<T>(start: (done: (outcome: T) => void) => void): Promise<T> {
    const outcomes: T[] = [];
    start((outcome) => outcomes.push(outcome));
    while (outcomes.length === 0) await this.world.runUntil(this.world.now + 5);
    return outcomes[0] as T;
  }
}

describe.each([1, 2, 3, 4, 5])("the leader's disk hangs, seed %i", (seed) => {
  test("another member leads soon, puts go on, and the old leader follows", async () => {
    const story = new Story(seed);
    const old = await story.leader();
    story.hang(old);
    const hungAt = story.world.now;
    const followers = story.cluster.nodes.filter((node) => node !== old);
    // Somebody must write for a disk to be late.
    void story.put(old, 100);
    await story.until("another leader", 3 * electionMs, () => followers.some((node) => node.member?.isLeader === true));
    for (const node of followers) expect(await story.put(node)).toMatchObject({ kind: "ok" });
    while (story.world.now < hungAt + stallMs) {
      await story.world.runUntil(story.world.now + 500);
      for (const node of followers) expect(await story.put(node)).toMatchObject({ kind: "ok" });
      expect(old.member?.isLeader).toBe(false);
    }
  });

  test("with nobody to take over it says so", async () => {
    const story = new Story(seed);
    const old = await story.leader();
    const [other, gone] = story.cluster.nodes.filter((node) => node !== old);
    story.cluster.crash(gone as Node, { losesPower: false, downMs: 1e9 });
    expect(await story.put(old)).toMatchObject({ kind: "ok" });
    story.hang(old);
    void story.put(old, 100);
    await story.until("no leader", 3 * electionMs, () => old.member?.leader === 0n);
    expect(await story.put(old, 3 * electionMs)).toMatchObject({ kind: "refused", message: "etcdserver: no leader" });
    expect(await story.get(old)).toMatchObject({ kind: "refused", message: "etcdserver: no leader" });
    await story.until("its follower noticed", 5 * electionMs, () => other?.member?.leader === 0n);
  });
});

describe.each([1, 2, 3, 4, 5])("the machine of all members is busy, seed %i", (seed) => {
  test("the leader's disk is not blamed, and it goes on leading", async () => {
    const story = new Story(seed);
    const leader = await story.leader();
    for (let round = 0; round < 10; round++) {
      // The write is on its way to the disk, and ends long before any loop runs again.
      const reached = (): void => {
        for (const { running } of story.cluster.nodes) running?.incarnation.pause(1.5 * electionMs);
      };
      leader.machine.aim = { step: "sync", reached };
      expect(await story.put(leader, 3 * electionMs)).toMatchObject({ kind: "ok" });
      expect(leader.machine.aim).toBeUndefined();
      expect(story.cluster.leader).toBe(leader);
    }
  });
});

describe.each([1, 2, 3, 4, 5])("the leader dies with requests, seed %i", (seed) => {
  test("none waits much longer than for the next leader", async () => {
    const story = new Story(seed);
    const old = await story.leader();
    const followers = story.cluster.nodes.filter((node) => node !== old);
    const [asked] = followers as [Node];
    await story.until("the follower serves", 5000, () => asked.serving);
    expect(await story.put(asked)).toMatchObject({ kind: "ok" });
    story.cluster.crash(old, { losesPower: false, downMs: 1e9 });

    const key = bytesOf("k");
    const answered = new Map<string, CallOutcome<unknown>>();
    const begin = <Init, Response>(method: CallMethod<Init, Response>, request: Init): void =>
      story.begin(asked, method, request, (outcome) => answered.set(method.path, outcome));
    begin(kv.put, { key });
    begin(kv.deleteRange, { key });
    begin(kv.txn, { success: [{ request: { kind: "requestPut", value: { key } } }] });
    begin(kv.compact, { revision: 1 });
    begin(kv.range, { key });
    begin(lease.leaseGrant, { id: 1n, ttl: 60 });
    begin(auth.userAdd, { name: "u", password: "p" });
    begin(cluster.memberAdd, { peerUrls: ["http://new:2380"], isLearner: true });
    await story.until("another leader", 10 * electionMs, () =>
      followers.some((node) => node.member?.isLeader === true),
    );
    await story.until("all are answered", electionMs, () => answered.size === 8);
    const fates = new Map(
      [...answered].map(([path, outcome]) => [path, outcome.kind === "refused" ? outcome.message : outcome.kind]),
    );
    expect(fates.get(kv.put.path)).toBe("etcdserver: request timed out, possibly due to previous leader failure");
    expect([...fates.values()]).not.toContain("lost");
  });
});

describe.each([1, 2, 3, 4, 5])("a leader holds appends back from a spare, seed %i", (seed) => {
  const heldMsMax = 200;

  async function pacing(): Promise<{ story: Story; leader: Node; spare: Node; needed: Node }> {
    const story = new Story(seed, { heldMsMax, preVote: true, snapshotCatchupEntries: 2, inflightMessagesMax: 512 });
    const leader = await story.leader();
    const followers = story.cluster.nodes.filter((node) => node !== leader);
    const lagOf = (node: Node): number => (leader.member?.appliedIndex ?? 0) - (node.member?.appliedIndex ?? 0);
    await story.world.runUntil(story.world.now + electionMs);
    for (let i = 0; i < 200; i++) {
      expect(await story.put(leader)).toMatchObject({ kind: "ok" });
      const [needed, spare] = followers.toSorted((a, b) => lagOf(a) - lagOf(b)) as [Node, Node];
      if (lagOf(spare) >= lagOf(needed) + 4) return { story, leader, spare, needed };
    }
    throw new Error("no follower lags");
  }

  test("the spare needs no snapshot, however little of the log is kept", async () => {
    const { story, leader } = await pacing();
    for (let i = 0; i < 350; i++) expect(await story.put(leader)).toMatchObject({ kind: "ok" });
    expect(story.logged).not.toContain("applied snapshot");
  });

  test("when the other follower dies, a write waits for one period", async () => {
    const { story, leader, needed } = await pacing();
    story.cluster.crash(needed, { losesPower: true, downMs: 1e9 });
    expect(await story.put(leader, 1.5 * heldMsMax)).toMatchObject({ kind: "ok" });
  });

  test("when the leader dies, the other follower leads no later than the spare could have", async () => {
    const { story, leader, spare, needed } = await pacing();
    story.cluster.crash(leader, { losesPower: true, downMs: 1e9 });
    await story.until("one gives up", 3 * electionMs, () => needed.member?.isLeader || spare.member?.leader === 0n);
    await story.until("the other leads", 2 * heartbeatMs, () => needed.member?.isLeader === true);
  });
});

describe.each([1, 2, 3, 4, 5])("all members are killed and started again, seed %i", (seed) => {
  test("the one that asks for votes first is behind, and another leads at once", async () => {
    const story = new Story(seed, { headStart: true });
    await story.leader();
    const { nodes } = story.cluster;
    await story.until("all serve", 5000, () => nodes.every((node) => node.serving));
    const [first, ...others] = nodes.toSorted((a, b) =>
      Number((a.member?.memberId ?? 0n) - (b.member?.memberId ?? 0n)),
    ) as [Node, ...Node[]];
    const downMs = 20_000;
    const bootAt = story.world.now + downMs;
    story.cluster.crash(first, { losesPower: false, downMs });
    await story.until("another leader", 10 * electionMs, () => others.some((node) => node.member?.isLeader === true));
    expect(await story.put(story.cluster.leader as Node)).toMatchObject({ kind: "ok" });
    for (const node of others) story.cluster.crash(node, { losesPower: false, downMs: bootAt - story.world.now });
    await story.world.runUntil(bootAt);
    // Those that wait for it take two to four ticks more.
    await story.until("another leader at once", heartbeatMs, () =>
      others.some((node) => node.member?.isLeader === true),
    );
  });
});
