/** A scripted cluster that loses its quorum, and an operator who does what `etcdctl recover` does. It checks the promise. */

import assert from "node:assert/strict";
import { cluster as clusterService, kv, planRecovery, type RecoveryRequest, type RecoveryResponse } from "@etcd-ts/api";
import type { Member } from "@etcd-ts/server/internal";
import { type Node, peerUrlOf } from "../cluster.js";
import type { Overrides } from "../options.js";
import { regressionOverrides } from "../regression/recorded-runs.js";
import { bytesOf, textOf } from "../text.js";
import { Scenario } from "./scenario.js";

const electionMs = 500;
/** Small segments, so that the steps of a recovery also begin new ones. */
const settings: Overrides = { electionMs, preVote: true, snapshotCount: 1000, segmentSizeBytes: 512, users: false };

export class RecoveryScenario extends Scenario {
  /** The revision of each acknowledged write, by its key. */
  readonly acknowledged: Map<string, number> = new Map();
  /** The keys that a recovery must keep. */
  readonly promised: Set<string> = new Set();
  #writes = 0;

  constructor(overrides: Overrides, seed = 1) {
    super(seed, { ...regressionOverrides, ...settings, ...overrides });
  }

  /** Waits until all serve, and returns the leader and then the followers. */
  async founded(): Promise<readonly Node[]> {
    const { nodes } = this.cluster;
    await this.until("all serve", 30_000, () => nodes.every(({ serving }) => serving));
    const leader = await this.leader();
    // That is enough for an index checkpoint.
    await this.write(leader, 12);
    await this.run(700);
    return [leader, ...nodes.filter((node) => node !== leader)];
  }

  async addReplica(name: string): Promise<Node> {
    // Members count as healthy only after five seconds.
    await this.run(5500);
    const request = { peerUrls: [peerUrlOf(name)], isLearner: true };
    assert.equal((await this.call(await this.leader(), clusterService.memberAdd, request)).kind, "ok");
    const replica = this.cluster.addReplica(name);
    this.cluster.boot(replica);
    await this.until("the replica serves", 30_000, () => replica.serving);
    return replica;
  }

  /** Returns the revision of the last write. */
  async write(node: Node, count = 1): Promise<number> {
    let revision = 0;
    for (let n = 0; n < count; n++) {
      const key = `key-${++this.#writes}`;
      const outcome = await this.call(node, kv.put, { key: bytesOf(key), value: bytesOf(key) });
      assert(
        outcome.kind === "ok",
        `${node.name} takes a write: ${"message" in outcome ? outcome.message : outcome.kind}`,
      );
      revision = outcome.response.header?.revision ?? 0;
      assert(![...this.acknowledged.values()].includes(revision), `revision ${revision} is used once`);
      this.acknowledged.set(key, revision);
    }
    return revision;
  }

  /** All writes so far must be kept. */
  promiseAll(): void {
    for (const key of this.acknowledged.keys()) this.promised.add(key);
  }

  stop(...nodes: readonly Node[]): void {
    for (const node of nodes) this.cluster.crash(node, { losesPower: true, downMs: 1e9 });
  }

  start(...nodes: readonly Node[]): void {
    for (const node of nodes) this.cluster.boot(node);
  }

  wipe({ machine: { disk, databases } }: Node): void {
    for (const content of [disk.files, disk.directories, databases]) content.clear();
    disk.syncDirectory("");
  }

  /** Cuts the links between the two groups. */
  separate(some: readonly Node[], others: readonly Node[]): void {
    for (const { machine: one } of some) {
      for (const { machine: other } of others) {
        this.cluster.fabric.cut(one.host, other.host);
        this.cluster.fabric.cut(other.host, one.host);
      }
    }
  }

  /** Undefined if the member does not run, or ends before it has responded. */
  async ask(node: Node, request: RecoveryRequest): Promise<RecoveryResponse | undefined> {
    const { running } = node;
    let response: RecoveryResponse | undefined;
    const handled = running?.recovery?.handle(request).then((result) => {
      response = result;
    });
    await this.until("a response", 20_000, () => response !== undefined || !handled || node.running !== running);
    return response;
  }

  /** Waits as the command does, and returns the plan or the refusal of this member. */
  async plan(at: Node, lost?: readonly Node[]): Promise<ReturnType<typeof planRecovery>> {
    for (const deadline = this.world.now + 40 * electionMs; ; await this.run(electionMs)) {
      const survey = await this.ask(at, { action: "survey" });
      const plan = survey?.kind === "survey" ? planRecovery(survey, lost && wordsFor(lost)) : undefined;
      if (plan !== undefined && (plan.kind === "plan" || plan.code !== "too-soon")) return plan;
      assert(this.world.now < deadline, `a plan or a lasting refusal, and not ${JSON.stringify(plan)}`);
    }
  }

  /** Sends the plan to the source, which then closes and opens again. It does not wait for that. */
  async apply(source: Node, lost: readonly Node[]): Promise<RecoveryResponse | undefined> {
    const { running } = source;
    const request = { source: String(source.memberId), lost: wordsFor(lost), timeMs: 0 };
    const response = await this.ask(source, { action: "apply", ...request });
    if (response?.kind !== "accepted" || source.running !== running) return response;
    void running?.member?.stop().then(() => {
      if (source.running !== running) return;
      this.cluster.crash(source, { losesPower: false, downMs: 0 });
      source.isReopening = true;
    });
    return response;
  }

  /** The whole command, asked at a survivor. Returns the source. */
  async recover(at: Node, lost: readonly Node[], { promotes = true } = {}): Promise<Node> {
    const plan = await this.plan(at, lost);
    assert(plan.kind === "plan", JSON.stringify(plan));
    const source = this.cluster.nodes.find(({ memberId }) => String(memberId) === plan.source.id) as Node;
    const response = await this.apply(source, lost);
    assert(response?.kind === "accepted", JSON.stringify(response));
    const isDone = (): boolean => source.member?.membership.lastRecovery?.revision === response.revision;
    await this.until("the source serves", 20_000, () => isDone() && source.serving);
    if (promotes) await this.promote(source);
    return source;
  }

  async promote(at: Node): Promise<void> {
    for (const deadline = this.world.now + 60_000; ; await this.run(200)) {
      const response = await this.ask(at, { action: "promote" });
      if (response?.kind === "promoted" && response.waiting.length === 0) return;
      assert(this.world.now < deadline, `all former voters are promoted: ${JSON.stringify(response)}`);
    }
  }

  /** The members take a write above every earlier revision, have all promised keys, and serve no earlier revision. */
  async checkRecovered(members: readonly Node[]): Promise<void> {
    const highest = Math.max(...this.acknowledged.values());
    await this.until("all have a leader", 60_000, () => members.every((node) => node.serving && node.member?.leader));
    const revision = await this.write(members[0] as Node);
    assert(revision > highest + 1, `revision ${revision} has jumped above ${highest}`);
    const hashes = new Set<number>();
    for (const node of members) {
      await this.until(`${node.name} catches up`, 30_000, () => node.member?.mvcc.currentRevision() === revision);
      const { mvcc } = node.member as Member;
      assert(mvcc.compactRevision() > highest + 1, `${node.name} has compacted all revisions before the recovery`);
      for (const key of this.promised) {
        const found = mvcc.get(key, 0);
        assert("kvs" in found && textOf(found.kvs).includes(key), `${node.name} has ${key}`);
      }
      await this.until("the compaction ends", 10_000, () => !mvcc.compactionPending);
      node.member?.hashKv(revision, (result) => void hashes.add(typeof result === "string" ? -1 : result.hash));
      await this.run(40);
    }
    assert(hashes.size === 1 && !hashes.has(-1), `all have one hash: ${[...hashes]}`);
  }
}

function wordsFor(nodes: readonly Node[]): readonly string[] {
  return nodes.map(({ name }) => name);
}
