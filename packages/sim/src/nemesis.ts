/**
 * Injects the faults of a run and does what its operators do. Never more than the cluster must survive: see `quorum`.
 */

import { cluster as clusterService, maintenance } from "@etcd-ts/api";
import { RaftState } from "@etcd-ts/raft";
import { type AutoOperator, autoOperationIntervalMs } from "./auto-operator.js";
import { Caller } from "./client.js";
import { type Cluster, type Node, peerUrlOf } from "./cluster.js";
import { injectDamage, loseFile } from "./damage.js";
import { drawDiskDisturbance, drawNetworkDisturbance } from "./disturbances.js";
import type { CallResult, Request } from "./history.js";
import { type FaultKind, type OperationKind, type SimOptions, sparesVoters } from "./options.js";
import type { SimRandom } from "./random.js";
import { strikeReplica } from "./replica-faults.js";
import { quietDisk, type StorageStep } from "./sim-disk.js";
import { quietNetwork } from "./sim-network.js";
import { definiteCodes, type Workload } from "./workload.js";

const membersMax = 5;
/** A pause that began before the healing must end within what liveness allows. */
const faultMsMax = 20_000;
const operatorTimeoutMs = 20_000;
/** What a member that was killed at a change of members is down. */
const restartMs = 200;
/** Leases granted in bursts have ids with this remainder by 100, which no client's lease has. */
const burstLeaseRemainder = 99n;
/** How often an operator looks, once a second, whether a change without an answer was made. */
const lookupsMax = 20;
const crashFaults: ReadonlySet<FaultKind> = new Set(["kill", "power-loss", "power-loss-all"]);
/** How long a starved member runs, on average, and how long it is starved, or is not. */
const starvedRunMs = 4;
const starvedBoutMs = 3000;
/** How long it waits for a processor then, on average, in election timeouts. */
const starvedWaits = [0.05, 0.2, 0.5] as const;
/** When crashes come. */
const crashMoments: readonly ("now" | StorageStep)[] = ["now", "now", "sync", "sync", "rename", "commit"];

export interface NemesisPorts {
  readonly workload: Workload;
  /** Set when members run with `--join`: it takes the place of changes by hand. */
  readonly autoOperator?: Pick<AutoOperator, "operate"> | undefined;
  revision(): number;
  note(event: string): void;
  /** An operation has ended as it never may. Only changes by hand are judged. */
  report?(violation: string): void;
}

/** A fault or an operation of a run. */
export interface Step {
  /** `f` or `r` and the number of the fault, or `o` or `a` and that of the operation: what `only` selects. */
  readonly name: string;
  readonly atMs: number;
  readonly text: string;
}

export class Nemesis {
  readonly #cluster: Cluster;
  readonly #random: SimRandom;
  readonly #options: SimOptions;
  readonly #ports: NemesisPorts;
  readonly #caller: Caller;
  /** What has happened, in order. */
  readonly steps: Step[] = [];
  #stopped = false;
  /** No fault and no operation begins. */
  #isSuspended = false;
  /** While it lasts, members are cut off when they stand for election, or soon after they have won it. */
  #muting: { readonly until: number; readonly random: SimRandom } | undefined;
  readonly #roles = new Map<Node, number>();
  #joined = 0;
  /** Leases granted in bursts. */
  #burst = 0;
  /** A member change is under way. */
  #changing = false;
  /**
   * The last but one voter may be left without word of the last removal if a message is lost, so that it never leads.
   */
  readonly #votersMin: number;
  readonly #mayKill: boolean;

  constructor(cluster: Cluster, random: SimRandom, options: SimOptions, ports: NemesisPorts) {
    this.#cluster = cluster;
    this.#random = random;
    this.#options = options;
    this.#ports = ports;
    this.#caller = new Caller(cluster.world, random, 0.3, ports.workload.administrator);
    this.#votersMin = options.faults.length === 0 ? 1 : 2;
    this.#mayKill = options.faults.some((kind) => crashFaults.has(kind));
  }

  start(): void {
    const { faults, operations } = this.#options;
    if (faults.includes("clock-rate")) {
      for (const node of this.#cluster.nodes) node.machine.clockRate = 0.95 + this.#random.fraction() * 0.1;
    }
    const { faultIntervalMs, operationIntervalMs } = this.#options;
    if (faults.length > 0) {
      const random = this.#random.split("faults");
      this.#plan("f", random, faultIntervalMs, (own) =>
        this.#isSuspended ? undefined : this.#inject(own.pick(faults), own),
      );
    }
    if (operations.length > 0) {
      const random = this.#random.split("operations");
      this.#plan("o", random, operationIntervalMs, (own) =>
        this.#isSuspended ? undefined : this.#operate(own.pick(operations), own),
      );
    }
    const { autoOperator } = this.#ports;
    if (autoOperator === undefined && sparesVoters(this.#options)) {
      this.#plan("r", this.#random.split("replicas"), faultIntervalMs, (own) => this.#strikeReplica(own));
    }
    if (autoOperator !== undefined) {
      this.#plan("a", this.#random.split("join"), autoOperationIntervalMs, (own) => autoOperator.operate(own));
    }
    if (this.#options.starved) {
      const random = this.#random.split("starved");
      const waitMs = random.pick(starvedWaits) * this.#options.electionMs;
      for (const node of this.#cluster.nodes) {
        const own = random.split(node.name);
        this.#later(own.exponential(starvedBoutMs), () => this.#starve(node, waitMs, own));
      }
    }
  }

  /** Its loop runs a little and then late, whatever it has to do; what its disk and the network do goes on. */
  #starve(node: Node, waitMs: number, random: SimRandom): void {
    const untilMs = this.#cluster.world.now + random.exponential(starvedBoutMs);
    const wait = (): void => {
      if (this.#cluster.world.now > untilMs) {
        return this.#later(random.exponential(starvedBoutMs), () => this.#starve(node, waitMs, random));
      }
      const waitedMs = random.exponential(waitMs);
      node.running?.incarnation.pause(waitedMs);
      this.#later(waitedMs + random.exponential(starvedRunMs), wait);
    };
    wait();
  }

  /**
   * Steps at random times. Each draws from a stream of its own, so that the others stay as they are when it is left
   * out; the times do not depend on what happens.
   */
  #plan(prefix: string, random: SimRandom, intervalMs: number, step: (own: SimRandom) => string | undefined): void {
    let count = 0;
    const next = (): void => {
      this.#cluster.world.schedule(random.exponential(intervalMs), () => {
        if (this.#stopped) return;
        const name = `${prefix}${count++}`;
        const own = random.split(name);
        if (this.#options.only?.includes(name) !== false) {
          const text = step(own);
          if (text !== undefined) this.#note(name, text);
        }
        next();
      });
    };
    next();
  }

  #note(name: string, text: string): void {
    this.steps.push({ name, atMs: this.#cluster.world.now, text });
    this.#ports.note(`${name} ${text}`);
  }

  /** After every event-loop iteration of a member. */
  iterationEnded(node: Node): void {
    const muting = this.#muting;
    if (muting === undefined || this.#stopped || this.#cluster.world.now > muting.until) return;
    const role = node.member?.raftStatus().softState.raftState ?? RaftState.follower;
    if (role === this.#roles.get(node)) return;
    this.#roles.set(node, role);
    if (role === RaftState.candidate && muting.random.chance(0.5)) this.#mute(node, muting.random);
    else if (role === RaftState.leader) {
      // About when the first of its entries have been answered, or later.
      const afterMs = muting.random.pick([2 * this.#cluster.fabric.faults.delayMs, this.#options.electionMs]);
      this.#later(muting.random.exponential(afterMs), () => this.#mute(node, muting.random));
    }
  }

  /** What it sends waits; what others send arrives. */
  #mute(node: Node, random: SimRandom): void {
    const { fabric, nodes } = this.#cluster;
    const others = nodes.filter((other) => other !== node);
    this.#ports.note(`mute ${node.name}`);
    for (const other of others) fabric.cut(node.machine.host, other.machine.host);
    this.#later(random.exponential(this.#options.electionMs * random.pick([2, 6])), () => {
      for (const other of others) fabric.join(node.machine.host, other.machine.host);
      this.#roles.delete(node);
    });
  }

  /** Ends all faults: everything is connected, quick and running again. */
  heal(): void {
    this.#stopped = true;
    this.#endFaults();
  }

  /** Ends all faults, and begins none until `resume`. */
  suspend(): void {
    this.#isSuspended = true;
    this.#muting = undefined;
    for (const { machine } of this.#cluster.nodes) machine.aim = undefined;
    this.#endFaults();
  }

  resume(): void {
    this.#isSuspended = false;
  }

  #endFaults(): void {
    this.#healNetwork();
    for (const node of this.#cluster.nodes) {
      node.diskFaults = quietDisk;
      this.#cluster.boot(node);
    }
  }

  #healNetwork(): void {
    this.#cluster.fabric.faults = quietNetwork;
    this.#cluster.fabric.heal();
  }

  /** A member that is there, now and then rather the leader. */
  #anyNode(random: SimRandom): Node {
    const isLeader = random.chance(this.#options.leaderChance);
    const node = random.pick(this.#cluster.nodes.filter((one) => !one.removed));
    return (isLeader ? this.#cluster.leader : undefined) ?? node;
  }

  #later(delayMs: number, action: () => void): void {
    this.#cluster.world.schedule(delayMs, () => {
      if (!this.#stopped && !this.#isSuspended) action();
    });
  }

  #strikeReplica(random: SimRandom): string | undefined {
    const replicas = this.#cluster.nodes.filter(({ isReplica, removed }) => isReplica && !removed);
    if (replicas.length === 0) return undefined;
    return strikeReplica(this.#cluster, random.pick(replicas), drawDurationMs(random), random);
  }

  /** Returns what was done, in words. */
  #inject(kind: FaultKind, random: SimRandom): string {
    const node = this.#anyNode(random);
    const durationMs = drawDurationMs(random);
    const forSoLong = `for ${durationMs.toFixed(0)} ms`;
    const { fabric, nodes } = this.#cluster;
    switch (kind) {
      case "delay":
      case "hold":
      case "break":
      case "silence": {
        const { begin, end } = drawNetworkDisturbance(kind, random);
        fabric.faults = { ...fabric.faults, ...begin };
        this.#later(durationMs, () => {
          fabric.faults = { ...fabric.faults, ...end };
        });
        return `${kind} ${forSoLong}`;
      }
      case "isolate":
      case "one-way":
      case "split":
      case "ring":
        for (const [from, to] of this.#linksToCut(kind, node, random)) fabric.cut(from.machine.host, to.machine.host);
        this.#later(durationMs, () => fabric.heal());
        break;
      case "reject":
        return `${this.#reject(node, durationMs, random)} ${forSoLong}`;
      case "mute":
        this.#muting = { until: this.#cluster.world.now + 4 * durationMs, random };
        for (const one of nodes) this.#roles.delete(one);
        return `mute candidates and new leaders for ${(4 * durationMs).toFixed(0)} ms`;
      case "disk-slow":
      case "disk-stall":
      case "sync-error":
        this.#disturbDisk(node, drawDiskDisturbance(kind, random), durationMs);
        break;
      case "kill":
      case "power-loss": {
        const losesPower = kind === "power-loss";
        const when = this.#aim(node, random, () => this.#cluster.crash(node, { losesPower, downMs: durationMs }));
        return `${kind} ${node.name} ${forSoLong}${when}`;
      }
      case "power-loss-all": {
        const when = this.#aim(node, random, () => {
          for (const one of nodes) {
            const downMs = random.exponential(durationMs);
            this.#cluster.crash(one, { losesPower: true, downMs });
          }
        });
        return `${kind}${when}`;
      }
      case "damage":
        return injectDamage(this.#cluster, node, durationMs, random);
      case "lose-database":
      case "lose-current":
        loseFile(this.#cluster, node, kind, durationMs);
        break;
      case "pause":
        node.running?.incarnation.pause(durationMs);
        break;
      case "lagging-leader":
        return `${this.#lagAndLead(node, durationMs, random)} ${forSoLong}`;
      case "clock-rate":
        return "clock-rate";
      case "wall-jump":
        node.machine.wallOffsetMs += (random.fraction() - 0.5) * 7_200_000;
        return `wall-jump ${node.name}`;
    }
    return `${kind} ${node.name} ${forSoLong}`;
  }

  /** The member acknowledges entries faster than it applies them, and gets the leadership halfway through. */
  #lagAndLead(node: Node, durationMs: number, random: SimRandom): string {
    node.running?.incarnation.slowDown({ durationMs, iterationMs: random.pick([0.3, 1]) * this.#options.heartbeatMs });
    this.#later(durationMs / 2, () => this.#moveLeader(node));
    return `lagging-leader ${node.name}`;
  }

  #disturbDisk(node: Node, { begin, end }: ReturnType<typeof drawDiskDisturbance>, durationMs: number): void {
    node.diskFaults = { ...node.diskFaults, ...begin };
    this.#later(durationMs, () => {
      node.diskFaults = { ...node.diskFaults, ...end };
    });
  }

  /**
   * Runs `crash` now, or about the member's next step of some kind: few crashes would come while a write is on its way,
   * or between a rename and the sync of its directory, and these are the ones that matter. Says when, in words.
   */
  #aim(node: Node, random: SimRandom, crash: () => void): string {
    const moment = random.pick(crashMoments);
    if (moment === "now") {
      crash();
      return "";
    }
    // Segments are common, so that other renames would never be met.
    const step = moment === "rename" && random.chance(0.5) ? "switch" : moment;
    const delayMs = this.#aimAt(step, node, random, crash);
    return ` ${delayMs.toFixed(1)} ms after its next ${step}`;
  }

  /** Returns how long after the step, in virtual milliseconds. */
  #aimAt(step: StorageStep, node: Node, random: SimRandom, crash: () => void): number {
    const delayMs = random.exponential(random.pick([0.5, 5]) * node.diskFaults.latencyMs);
    node.machine.aim = { step, reached: () => this.#later(delayMs, crash) };
    return delayMs;
  }

  #reject(node: Node, durationMs: number, random: SimRandom): string {
    const { fabric } = this.#cluster;
    const shape = random.pick(["isolate", "isolate", "one-way", "split"] as const);
    for (const [from, to] of this.#linksToCut(shape, node, random)) fabric.reject(from.machine.host, to.machine.host);
    this.#later(durationMs, () => fabric.heal());
    return `reject connections (${shape}) ${node.name}`;
  }

  #linksToCut(
    kind: "isolate" | "one-way" | "split" | "ring",
    node: Node,
    random: SimRandom,
  ): readonly (readonly [Node, Node])[] {
    const { nodes } = this.#cluster;
    const pairs = nodes.flatMap((from) => nodes.map((to) => [from, to] as const)).filter(([from, to]) => from !== to);
    switch (kind) {
      case "isolate":
        return pairs.filter(([from, to]) => from === node || to === node);
      case "one-way": {
        const isOutgoing = random.chance(0.5);
        return pairs.filter(([from, to]) => (isOutgoing ? from : to) === node);
      }
      case "split": {
        const side = new Set(nodes.filter(() => random.chance(0.5)));
        return pairs.filter(([from, to]) => side.has(from) !== side.has(to));
      }
      case "ring":
        // Each reaches only its neighbours.
        return pairs.filter(([from, to]) => {
          const [i, j] = [nodes.indexOf(from), nodes.indexOf(to)];
          const distance = Math.min((i - j + nodes.length) % nodes.length, (j - i + nodes.length) % nodes.length);
          return distance > 1 || (nodes.length === 3 && i + j === 2);
        });
    }
  }

  #operate(kind: OperationKind, random: SimRandom): string | undefined {
    const { serving } = this.#cluster;
    if (serving.length === 0) return undefined;
    const node = random.pick(serving);
    if (kind === "compact") return this.#compact(node, random);
    if (kind === "lease-burst") return this.#burstLeases(random);
    return kind === "move-leader" ? this.#moveLeader(random.pick(serving)) : this.#changeMembers(node, random);
  }

  #compact(node: Node, random: SimRandom): string | undefined {
    const revision = this.#ports.revision() + 5 - random.integer(random.pick([10, 100]));
    if (revision < 1) return undefined;
    this.#ports.workload.call(node, { kind: "compact", revision }, () => {});
    return `compact ${revision}`;
  }

  /**
   * Leases that are renewed about when they expire: more of them than are revoked at a time. Granted one after the other,
   * so that few entries are on their way: see `snapshotCatchupEntries`.
   */
  #burstLeases(random: SimRandom): string | undefined {
    if (!this.#options.leases) return undefined;
    const count = random.pick([4, 40]);
    const ttl = random.between(1, 3);
    const call = (request: Request, done: (response: CallResult) => void): void => {
      const { serving } = this.#cluster;
      if (serving.length > 0) this.#ports.workload.call(random.pick(serving), request, done);
    };
    const grant = (left: number): void => {
      if (left === 0 || this.#stopped) return;
      const lease = BigInt(++this.#burst) * 100n + burstLeaseRemainder;
      const lateMs = random.exponential(500) - 200;
      call({ kind: "grant", lease, ttl }, (response) => {
        if (response.kind !== "ok") return;
        this.#later(response.ttl * 1000 + lateMs, () => call({ kind: "keep-alive", lease }, () => {}));
        grant(left - 1);
      });
    };
    grant(count);
    return `${count} leases of ${ttl} s`;
  }

  #moveLeader(target: Node): string | undefined {
    const { leader } = this.#cluster;
    if (leader?.serving !== true || target.member === undefined) return undefined;
    const { memberId: targetId } = target.member;
    this.#caller.unary(leader, maintenance.moveLeader, { targetId }, operatorTimeoutMs, () => {});
    return `move leader to ${target.name}`;
  }

  #changeMembers(node: Node, random: SimRandom): string | undefined {
    if (this.#changing || this.#ports.autoOperator !== undefined) return undefined;
    const members = this.#cluster.nodes.filter((one) => !one.removed);
    const done = (): void => {
      this.#changing = false;
    };
    const mayAdd = members.filter(({ isReplica }) => !isReplica).length < membersMax && this.#joined < 3;
    const mayRemove = (node.member?.membership.voters().length ?? 0) > this.#votersMin;
    if (!mayAdd && !mayRemove) return undefined;
    this.#changing = true;
    if (mayAdd && (!mayRemove || random.chance(0.6))) return this.#add(node, random, done);
    // A member that removes itself has to respond before it stops.
    return this.#remove(node, random.chance(0.5) ? node : random.pick(members), random, done);
  }

  /** Adds a member, mostly a learner that is promoted later, and starts it. */
  #add(node: Node, random: SimRandom, done: () => void): string {
    const name = `j${++this.#joined}`;
    const url = peerUrlOf(name);
    const isLearner = random.chance(0.6);
    const request = { peerUrls: [url], isLearner };
    // The new member meets those that do not know it, and the one that does is gone for a while.
    const isKilled = this.#mayKill && random.chance(0.5);
    if (isKilled) this.#muteToLearners(node, random);
    this.#caller.unary(node, clusterService.memberAdd, request, operatorTimeoutMs, (outcome) => {
      if (outcome.kind === "lost" || (outcome.kind === "refused" && !definiteCodes.has(outcome.code)))
        return this.#startIfAdded(name, url, lookupsMax, done);
      if (outcome.kind !== "ok") return done();
      const initialCluster = outcome.response.members
        .flatMap(({ peerUrls }) => peerUrls.map((peerUrl) => `${new URL(peerUrl).hostname}=${peerUrl}`))
        .join(",");
      this.#cluster.join(name, initialCluster);
      if (isKilled) this.#cluster.crash(node, { losesPower: false, downMs: restartMs });
      const added = outcome.response.member;
      const staysLearner = random.chance(0.5);
      if (!isLearner || added === undefined || staysLearner) return done();
      this.#later(1000 + random.exponential(2000), () => {
        const { serving } = this.#cluster;
        if (serving.length === 0) return done();
        this.#ports.note(`promote ${name}`);
        const target = random.pick(serving);
        this.#caller.unary(target, clusterService.memberPromote, { id: added.id }, operatorTimeoutMs, done);
      });
    });
    return `add ${name} learner=${isLearner}`;
  }

  /** Whether it was added nobody knows: who did it looks now and then, also when all is healed. */
  #startIfAdded(name: string, url: string, lookups: number, done: () => void): void {
    const initialCluster = this.#cluster.describeMembers(url);
    if (initialCluster !== undefined) {
      this.#ports.note(`${name} was added after all`);
      this.#cluster.join(name, initialCluster);
      return done();
    }
    if (lookups === 0) return done();
    this.#cluster.world.schedule(1000, () => this.#startIfAdded(name, url, lookups - 1, done));
  }

  /** What a member sends to learners waits. */
  #muteToLearners(node: Node, random: SimRandom): void {
    const { fabric, nodes } = this.#cluster;
    const learners = nodes.filter(({ member }) => member?.isLearner === true);
    for (const learner of learners) fabric.cut(node.machine.host, learner.machine.host);
    this.#later(random.exponential(2000), () => {
      for (const learner of learners) fabric.join(node.machine.host, learner.machine.host);
    });
  }

  #remove(node: Node, victim: Node, random: SimRandom, done: () => void): string | undefined {
    const id = victim.member?.memberId;
    if (id === undefined) {
      done();
      return undefined;
    }
    const { faults, starved, operations } = this.#options;
    const mustRespond = faults.length === 0 && !starved && !operations.includes("move-leader") && !node.removed;
    const isKilled = random.chance(0.5);
    this.#caller.unary(node, clusterService.memberRemove, { id }, operatorTimeoutMs, (outcome) => {
      if (outcome.kind === "ok") {
        this.#cluster.retire(victim);
        if (isKilled) this.#cluster.crash(victim, { losesPower: false, downMs: 0 });
      } else if (mustRespond && outcome.kind === "lost" && this.#cluster.leader?.member?.membership.isRemoved(id)) {
        this.#ports.report?.(`${node.name} has not responded to the removal of ${victim.name}, which has succeeded`);
      }
      done();
    });
    return `remove ${victim.name}`;
  }
}

/** Short faults are common. */
function drawDurationMs(random: SimRandom): number {
  return Math.min(random.exponential(random.pick([200, 1000, 4000])), faultMsMax);
}
