/**
 * How a healed cluster is judged: it must come to rest, complete and equal on all members, in time.
 */

import { kv, maintenance } from "@etcd-ts/api";
import type { ConfState } from "@etcd-ts/raft";
import type { Member } from "@etcd-ts/server/internal";
import type { Auditor } from "./auditor.js";
import type { AutoOperator } from "./auto-operator.js";
import type { Caller } from "./client.js";
import type { Cluster, Node } from "./cluster.js";
import { scrub } from "./damage.js";
import type { SimOptions } from "./options.js";
import type { RaftAuditor } from "./raft-auditor.js";
import type { Replicas } from "./replicas.js";
import { textOf } from "./text.js";
import type { Workload } from "./workload.js";
import type { World } from "./world.js";

/** What is looked at of a run. */
export interface HealedRun {
  readonly options: SimOptions;
  readonly world: World;
  readonly cluster: Cluster;
  readonly workload: Workload;
  readonly auditor: Auditor;
  readonly raft: RaftAuditor;
  readonly autoOperator?: Pick<AutoOperator, "unsettled"> | undefined;
  readonly replicas: Pick<Replicas, "unsettled">;
  /** What was reported first. */
  readonly violation: string | undefined;
  report(reason: string): void;
}

const corruptAlarm = 2;
/** What a healed cluster needs besides elections: pauses and stalls that end, restarts, the retries of dialling. */
const graceMs = 30_000;

export class Recovery {
  readonly #run: HealedRun;
  readonly #caller: Caller;
  /** The revision of the first put after the healing; 0 until it has succeeded. */
  #putRevision = 0;

  constructor(run: HealedRun, caller: Caller) {
    this.#run = run;
    this.#caller = caller;
  }

  /**
   * To be called when all has just been healed. The first put must succeed within ten election timeouts, beside what a
   * paused member needs.
   */
  async judge(): Promise<void> {
    const { options, world } = this.#run;
    const limitMs = 10 * options.electionMs + graceMs;
    const deadline = world.now + limitMs;
    this.#put();
    while (world.now < deadline && this.#run.violation === undefined) {
      await world.runUntil(Math.min(world.now + options.electionMs / 4, deadline));
      if (this.#unsettled() === undefined) break;
    }
    if (this.#run.violation !== undefined) return;
    const reason = this.#unsettled();
    if (reason !== undefined) return this.#run.report(`not converged ${limitMs} ms after the healing: ${reason}`);
    await this.#compareHashes();
  }

  /** Tries until it succeeds. */
  #put(): void {
    const { cluster, world } = this.#run;
    const retry = (): void => void world.schedule(50, () => this.#put());
    const node = cluster.serving.find(
      ({ running, member }) => running?.incarnation.paused === false && member?.isLearner === false,
    );
    if (node === undefined) return retry();
    const request = { key: new TextEncoder().encode("z"), value: new Uint8Array(1) };
    this.#caller.unary(node, kv.put, request, 3000, (outcome) => {
      if (outcome.kind === "ok") this.#putRevision = outcome.response.header?.revision ?? 0;
      else retry();
    });
  }

  /** Why the cluster has not come to rest; undefined when it has. */
  #unsettled(): string | undefined {
    if (this.#putRevision === 0) return "no put succeeds";
    const { auditor, cluster, raft, workload } = this.#run;
    if (auditor.model.permissions.isOn) return "authentication cannot be turned off";
    const { autoOperator } = this.#run;
    const unfinished = autoOperator?.unsettled() ?? this.#run.replicas.unsettled();
    if (unfinished !== undefined) return unfinished;
    // With --join, those for which there is no room wait.
    const members = cluster.nodes.filter((node) => !node.removed && (!autoOperator || node.member !== undefined));
    const leaders = members.filter((node) => node.member?.isLeader === true);
    if (leaders.length !== 1) return `${leaders.length} leaders`;
    for (const node of members) {
      const { member } = node;
      if (member === undefined || !node.serving) return `${node.name} is not serving`;
      scrub(node);
      if (member.quarantine.finding !== undefined) return `${node.name} is not repaired`;
      if (member.leader !== leaders[0]?.member?.memberId) return `${node.name} does not know the leader`;
      if (member.appliedIndex < raft.commitIndex)
        return `${node.name} has applied ${member.appliedIndex} of ${raft.commitIndex}`;
      if (member.mvcc.currentRevision() < this.#putRevision) return `${node.name} is behind`;
    }
    const pending = workload.pendingCalls;
    if (pending > 0) return `${pending} calls have no response`;
    // Nobody keeps them alive any more.
    const leases = auditor.model.leaseIds();
    if (leases.length > 0) return `${leases.length} leases have not expired`;
    for (const id of workload.openWatches()) if (auditor.watch(id)?.isBehind === true) return `watch ${id} is behind`;
    return undefined;
  }

  /** What a hash of keys does not cover. */
  #compareTables(nodes: readonly Node[]): void {
    const tables = new Map<string, string>();
    const users = new Map<string, string>();
    const leader = nodes.find(({ member }) => member?.isLeader === true)?.member;
    for (const { name, member } of nodes) {
      // One that has been removed may not have heard of it.
      if (member === undefined || leader?.membership.isRemoved(member.memberId) === true) continue;
      const { voters, learners } = member.raftStatus().confState;
      const [table, applied] = [
        describeConfState(member.membership.confState()),
        describeConfState({ voters, learners }),
      ];
      if (table !== applied) this.#run.report(`${name} has ${applied} in raft and ${table} in its member table`);
      if (member.lessor.count > 0) this.#run.report(`${name} has ${member.lessor.count} leases that were revoked`);
      tables.set(name, table);
      users.set(name, describeUsers(member));
    }
    if (new Set(users.values()).size > 1)
      this.#run.report(`members differ in users and roles: ${JSON.stringify([...users])}`);
    if (new Set(tables.values()).size > 1)
      this.#run.report(`members differ in who they are: ${JSON.stringify([...tables])}`);
  }

  async #compareHashes(): Promise<void> {
    const { cluster, world } = this.#run;
    // Other learners are not asked for anything.
    const members = cluster.serving.filter((node) => (node.isReplica ? !node.removed : !node.member?.isLearner));
    if (members.some((node) => node.member?.alarms.has(corruptAlarm)))
      return this.#run.report("the alarm CORRUPT was raised");
    const revision = Math.min(...members.map((node) => node.member?.mvcc.currentRevision() ?? 0));
    const hashes = new Map<string, number>();
    for (const node of members) {
      this.#caller.unary(node, maintenance.hashKv, { revision }, 5000, (outcome) => {
        if (outcome.kind !== "ok") return this.#run.report(`${node.name} has no hash: ${JSON.stringify(outcome)}`);
        hashes.set(`${node.name} at ${outcome.response.compactRevision}`, outcome.response.hash);
        if (hashes.size === members.length) world.stop();
      });
    }
    await world.runUntil(world.now + 6000);
    if (this.#run.violation !== undefined) return;
    this.#compareTables(members);
    if (hashes.size < members.length) return this.#run.report("a hash request got no response");
    if (new Set(hashes.values()).size > 1)
      this.#run.report(`hashes at revision ${revision} differ: ${JSON.stringify([...hashes])}`);
  }
}

/** All rows that are about users and roles. */
function describeUsers(member: Member): string {
  const rows: string[] = [];
  for (const bucket of ["auth", "authUsers", "authRoles"] as const) {
    member.backend.scan(bucket, new Uint8Array(0), undefined, (key, value) => {
      rows.push(`${bucket} ${textOf(key)} ${Buffer.from(value).toString("hex")}`);
      return true;
    });
  }
  return rows.join("\n");
}

function describeConfState({ voters, learners }: Pick<ConfState, "voters" | "learners">): string {
  const ids = (list: readonly bigint[]): string =>
    list
      .map((id) => id.toString(16))
      .sort()
      .join(",");
  return `voters ${ids(voters)} learners ${ids(learners) || "none"}`;
}
