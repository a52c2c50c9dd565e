/**
 * The operator of a run's replicas. It adds each as a learner and starts it a little later. A replica that
 * was removed is replaced by a new machine. No replica may be named by an alarm, or be promoted except as the source of a recovery.
 */

import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import type { Member } from "@etcd-ts/server/internal";
import { addMemberChange, type Member as ClusterMember } from "@etcd-ts/store";
import { type Cluster, type Node, peerUrlOf } from "./cluster.js";
import type { SimOptions } from "./options.js";
import type { SimRandom } from "./random.js";

export interface ReplicasPorts {
  note(event: string): void;
  violation(reason: string): void;
}

const lookMs = 200;
const addTimeoutMs = 2000;
/** The time from the addition of a replica to its start, on average. */
const startDelayMs = 300;
/** No more are added in one run. */
const machinesMax = 12;

/** Whether an entry of the member table is one of the operator's replicas, started or not. */
export function isReplica({ peerUrls }: ClusterMember): boolean {
  return peerUrls.some((url) => /^http:\/\/r\d+:/.test(url));
}

export class Replicas {
  readonly #cluster: Cluster;
  readonly #random: SimRandom;
  readonly #wanted: number;
  readonly #ports: ReplicasPorts;
  readonly #ids = new Map<Node, bigint>();
  readonly #promoted = new Set<Node>();
  /** Until then the last addition may still be committed. */
  #addingUntilMs = 0;
  #isCalm = false;

  constructor(cluster: Cluster, random: SimRandom, options: SimOptions, ports: ReplicasPorts) {
    this.#cluster = cluster;
    this.#random = random;
    this.#wanted = options.replicas;
    this.#ports = ports;
  }

  /** The machines that are switched on. */
  get nodes(): readonly Node[] {
    return [...this.#ids.keys()].filter(({ removed }) => !removed);
  }

  start(): void {
    if (this.#wanted === 0) return;
    this.#cluster.world.schedule(lookMs, () => this.start());
    const { leader } = this.#cluster;
    if (leader?.member === undefined || !leader.serving || leader.running?.incarnation.paused === true) return;
    for (const node of this.nodes) this.#check(node, leader.member);
    const next = this.#added();
    if (next !== undefined) this.#switchOn(next.id);
    else if (this.nodes.length < this.#wanted) this.#add(leader.member);
  }

  /** A recovery has made this replica a voter. */
  allowPromotion(node: Node): void {
    this.#promoted.add(node);
  }

  /** Adds no more. */
  calm(): void {
    this.#isCalm = true;
  }

  /** Why the replicas have not come to rest; undefined when they have. */
  unsettled(): string | undefined {
    if (this.#isAdding || this.#added() !== undefined) return "a replica is being added";
    const late = this.nodes.find(({ serving, member }) => !serving || !member?.leader || member.quarantine.isActive);
    return late && `the replica ${late.name} does not serve`;
  }

  get #isAdding(): boolean {
    return this.#cluster.world.now < this.#addingUntilMs;
  }

  get #nextName(): string {
    return `r${this.#ids.size + 1}`;
  }

  /** The replica that the leader lists and that has no machine yet. */
  #added(): ClusterMember | undefined {
    const url = peerUrlOf(this.#nextName);
    return this.#cluster.leader?.member?.membership.members().find(({ peerUrls }) => peerUrls.includes(url));
  }

  #check(node: Node, { alarms, membership }: Member): void {
    const id = this.#ids.get(node) ?? 0n;
    if (membership.member(id)?.isLearner === false && !this.#promoted.has(node))
      this.#ports.violation(`the replica ${node.name} was promoted`);
    if (alarms.get(AlarmType.NONE).some(({ memberId }) => memberId === id))
      this.#ports.violation(`an alarm names the replica ${node.name}`);
    if (!membership.isRemoved(id)) return;
    this.#ports.note(`the replica ${node.name} was removed`);
    this.#cluster.retire(node);
  }

  /**
   * It proposes what `member add --learner` does, because that call is refused in a cluster's first five seconds. A repeat
   * is refused, because the URL is taken.
   */
  #add(leader: Member): void {
    if (this.#isAdding || this.#isCalm || this.#ids.size >= machinesMax) return;
    this.#addingUntilMs = this.#cluster.world.now + addTimeoutMs;
    const id = BigInt(this.#random.between(1, 2 ** 30));
    const learner = { id, peerUrls: [peerUrlOf(this.#nextName)], isLearner: true, name: "", clientUrls: [] };
    leader.proposeConfChange(addMemberChange(learner), () => {});
  }

  #switchOn(id: bigint): void {
    const node = this.#cluster.addReplica(this.#nextName);
    this.#ids.set(node, id);
    this.#addingUntilMs = 0;
    this.#ports.note(`the replica ${node.name} was added`);
    this.#cluster.world.schedule(this.#random.exponential(startDelayMs), () => this.#cluster.boot(node));
  }
}
