/**
 * The operator of a cluster that runs with `--join`, and the checks of such a run. The operator never calls the member
 * API: it wipes disks, loses logs and machines, and changes the size. It loses no more than a quorum survives, so the
 * cluster must never become two, no step may leave it without a quorum of intact voters, and it must reach its size.
 */

import type { Member as ClusterMember } from "@etcd-ts/store";
import type { Cluster, Node } from "./cluster.js";
import { isDamaged } from "./damage.js";
import { founderCount } from "./join-setup.js";
import type { SimOptions } from "./options.js";
import type { SimRandom } from "./random.js";
import { isReplica } from "./replicas.js";

const sizeMax = 5;
/** Virtual milliseconds between two of its operations, on average. */
export const autoOperationIntervalMs = 1500;
const operations = ["wipe", "wipe", "lose log", "bar", "resize", "resize", "lose machine"] as const;

export interface AutoOperatorPorts {
  violation(reason: string): void;
}

export class AutoOperator {
  readonly #cluster: Cluster;
  readonly #options: SimOptions;
  readonly #ports: AutoOperatorPorts;
  readonly #founders: readonly Node[];
  /** Identities whose log is gone, although their machine runs; each with the index at which it has caught up again. */
  readonly #barred = new Map<bigint, number>();
  #clusterId: bigint | undefined;
  /** The member table at the highest index that anybody has applied, without replicas; empty until the cluster is founded. */
  #table: readonly ClusterMember[] = [];
  #tableIndex: number;
  #size: number;
  /** The smallest size that a step under way may have been planned for, and the smallest of the whole run. */
  #recentSizeMin: number;
  #sizeMin: number;
  #addedCount = 0;
  #isFirstLoss: boolean;

  constructor(cluster: Cluster, options: SimOptions, ports: AutoOperatorPorts) {
    this.#cluster = cluster;
    this.#options = options;
    this.#ports = ports;
    this.#founders = this.#present.slice(0, founderCount(options));
    this.#tableIndex = this.#founders.length - 1;
    this.#size = this.#recentSizeMin = this.#sizeMin = options.members;
    this.#isFirstLoss = options.join !== "one-url";
  }

  get table(): readonly ClusterMember[] {
    return this.#table;
  }

  get size(): number {
    return this.#size;
  }

  /** Whether a process that looks for the cluster asks this machine. */
  isFounder({ name }: Node, size: number = this.#size): boolean {
    if (this.#options.join === "domain") return ordinalOf(name) < size;
    return this.#founders.some((founder) => founder.name === name);
  }

  /** Switches a machine off for good, and starts an empty one after `downMs`. */
  replace(node: Node, downMs: number, name: string = node.name): Node {
    this.#switchOff(node);
    return this.#add(name, downMs);
  }

  /** The member has gone back to an old copy, and counts as lost until it has applied what is committed now. */
  distrust(id: bigint): void {
    this.#barred.set(id, this.#tableIndex + 1);
  }

  /** A forced start or a recovery has removed members up to this index. Those are no steps of the cluster's own. */
  forced(lastIndex: number): void {
    this.#table = [];
    this.#tableIndex = lastIndex - 1;
  }

  /** After every event-loop iteration of a member. */
  observe({ name, member }: Node): void {
    if (member === undefined) return;
    this.#clusterId ??= member.clusterId;
    if (member.clusterId !== this.#clusterId) return this.#ports.violation(`${name} runs a second cluster`);
    if (member.appliedIndex >= (this.#barred.get(member.memberId) ?? Number.POSITIVE_INFINITY))
      this.#barred.delete(member.memberId);
    if (member.appliedIndex <= this.#tableIndex || member.quarantine.finding !== undefined) return;
    this.#tableIndex = member.appliedIndex;
    const [before, after] = [this.#table, member.membership.members().filter((each) => !isReplica(each))];
    this.#table = after;
    if (before.length > 0 && describe(before) !== describe(after)) this.#checkStep(before, after);
  }

  /** Why the healed cluster is not yet as configured; undefined when it is. */
  unsettled(): string | undefined {
    const table = this.#table;
    const isComplete = table.length === this.#size && table.every(({ isLearner }) => !isLearner);
    const isServed = table.every(({ id }) => this.#cluster.serving.some(({ memberId }) => memberId === id));
    const isInRange = this.#options.join !== "domain" || table.every(({ name }) => ordinalOf(name) < this.#size);
    return isComplete && isServed && isInRange ? undefined : `the size is ${this.#size}, and ${describe(table)}`;
  }

  /** Returns what was done, in words. */
  operate(random: SimRandom, kind: (typeof operations)[number] = random.pick(operations)): string | undefined {
    if (kind === "resize") return this.#resize(random);
    const node = random.pick(this.#present);
    if (!this.mayLose(node)) return undefined;
    const downMs = random.exponential(random.pick([200, 3000]));
    if (kind === "lose log" || kind === "bar") return this.#loseRecords(node, kind, downMs);
    // The founding needs every founder's URL.
    const isRenamed = kind === "lose machine" && this.#options.join !== "domain" && this.#table.length > 0;
    const next = this.replace(node, downMs, isRenamed ? `n${++this.#addedCount}` : node.name);
    return `replace ${node.name} with an empty ${next.name} in ${downMs.toFixed(0)} ms`;
  }

  get #present(): readonly Node[] {
    return this.#cluster.nodes.filter((node) => !node.removed && !node.isReplica);
  }

  #checkStep(before: readonly ClusterMember[], after: readonly ClusterMember[]): void {
    const fail = (what: string): void => this.#ports.violation(`${what}: ${describe(before)}, then ${describe(after)}`);
    const voters = votersOf(after);
    if (2 * this.#intact(voters).length <= voters.length) fail("a step has cost the quorum");
    if (voters.some(({ id }) => !before.some((known) => known.id === id))) fail("a voter has not been a learner");
    const left = votersOf(before).filter(({ id }) => !after.some((known) => known.id === id));
    const hasLeftIntact = this.#intact(left).some((node) => node.memberId !== undefined);
    if (hasLeftIntact && after.length < this.#sizeMin) fail("an intact voter was removed without a replacement");
    // The round in which the next step is planned may have begun under an earlier size.
    if (voters.length <= this.#recentSizeMin) this.#recentSizeMin = this.#smallestSizeInUse();
  }

  #smallestSizeInUse(): number {
    return Math.min(this.#size, ...this.#present.map(({ clusterSize }) => clusterSize));
  }

  /** The machines that can still run these members. A founder's id is not known before its first start. */
  #intact(members: readonly ClusterMember[]): readonly Node[] {
    return this.#present.filter((node) =>
      members.some(({ id, peerUrls }) =>
        node.memberId === undefined
          ? this.#founders.includes(node) && peerUrls.includes(node.peerUrl)
          : node.memberId === id && !this.#barred.has(id),
      ),
    );
  }

  /** A step that is under way cannot know of the loss, so the quorum has to survive both. */
  mayLose(node: Node): boolean {
    const others = this.#present.filter((other) => other !== node);
    if (others.some(isDamaged)) return false;
    if (this.#table.length === 0) {
      return this.#isFirstLoss && others.length >= 2 && node.memberId === undefined;
    }
    if (!this.#hasFounderWithData(others, this.#smallestSizeInUse())) return false;
    const voters = votersOf(this.#table);
    const intactCount = this.#intact(voters).filter((other) => other !== node).length;
    const hasLearner = voters.length < this.#table.length;
    const mayRemoveIntact = hasLearner || voters.length > this.#recentSizeMin;
    return 2 * intactCount > voters.length + (mayRemoveIntact ? 1 : 0);
  }

  /** When all founders are empty they found a new cluster, as documented. */
  #hasFounderWithData(nodes: readonly Node[], size: number): boolean {
    return nodes.some((node) => this.isFounder(node, size) && node.memberId !== undefined);
  }

  #loseRecords(node: Node, kind: "lose log" | "bar", downMs: number): string | undefined {
    if (!node.serving || node.memberId === undefined) return undefined;
    this.#barred.set(node.memberId, Number.POSITIVE_INFINITY);
    this.#cluster.crash(node, { losesPower: false, downMs });
    const { disk } = node.machine;
    const member = `/${node.name}/member`;
    const current = disk.files.get(`${member}/CURRENT`);
    if (kind === "bar" && current !== undefined) disk.files.set(`${member}/WAL_LOST`, current);
    else for (const path of [...disk.files.keys()]) if (path.startsWith(`${member}/wal/`)) disk.files.delete(path);
    disk.syncDirectory(member);
    return `${kind} ${node.name}`;
  }

  #resize(random: SimRandom): string | undefined {
    // The only voter cannot be repaired.
    const size = random.between(this.#options.faults.includes("damage") ? 2 : 1, sizeMax);
    if (this.#table.length === 0 || !this.#hasFounderWithData(this.#present, size)) return undefined;
    this.#size = size;
    this.#recentSizeMin = Math.min(this.#recentSizeMin, size);
    this.#sizeMin = Math.min(this.#sizeMin, size);
    for (const node of this.#present) {
      this.#cluster.world.schedule(random.exponential(500), () => {
        node.clusterSize = this.#size;
      });
    }
    if (this.#options.join !== "domain") {
      while (this.#present.length < size) this.#add(`n${++this.#addedCount}`, random.exponential(500));
    } else this.#scalePods(random);
    return `resize to ${size}`;
  }

  /** As a StatefulSet: a pod that comes back may find its old volume. */
  #scalePods(random: SimRandom): void {
    for (let ordinal = 0; ordinal < sizeMax; ordinal++) {
      const name = `etcd-${ordinal}`;
      const node = this.#cluster.nodes.findLast((each) => each.name === name);
      if (ordinal >= this.#size) {
        if (node?.removed === false && random.chance(0.5) && this.mayLose(node)) this.#switchOff(node);
      } else if (node === undefined || (node.removed && random.chance(0.5))) this.#add(name, random.exponential(500));
      else if (node.removed) {
        node.removed = false;
        node.clusterSize = this.#size;
        this.#cluster.boot(node);
      }
    }
  }

  #switchOff(node: Node): void {
    node.removed = true;
    this.#cluster.crash(node, { losesPower: false, downMs: 0 });
  }

  #add(name: string, delayMs: number): Node {
    this.#isFirstLoss = false;
    const node = this.#cluster.addNode(name);
    node.clusterSize = this.#size;
    this.#cluster.world.schedule(delayMs, () => this.#cluster.boot(node));
    return node;
  }
}

function votersOf(members: readonly ClusterMember[]): readonly ClusterMember[] {
  return members.filter(({ isLearner }) => !isLearner);
}

function ordinalOf(name: string): number {
  return Number(name.slice("etcd-".length));
}

function describe(members: readonly ClusterMember[]): string {
  const texts = members.map(
    ({ id, peerUrls, isLearner }) => `${id.toString(16)}@${peerUrls}${isLearner ? " (learner)" : ""}`,
  );
  return `the members are ${texts.join(", ")}`;
}
