/**
 * Checks the promise that voters without a fault lose no availability to any fault of a replica. While it runs, every put
 * and every linearizable get at a voter must succeed promptly, and no voter may exit. The auditors check that no write is
 * lost.
 */

import { kv } from "@etcd-ts/api";
import { StatusCode } from "@etcd-ts/grpc";
import type { Caller, CallOutcome } from "./client.js";
import type { Cluster, Node, Running } from "./cluster.js";
import type { SimOptions } from "./options.js";
import { bytesOf } from "./text.js";

export interface VoterProbePorts {
  /** It calls as root. */
  readonly caller: Caller;
  violation(reason: string): void;
}

const intervalMs = 100;
/** What a call may take besides the time for which the leader holds messages back. */
const latencyMsMax = 300;
/** No client of the workload reads this key. */
const key = bytesOf("a-probe");
/** A token expires, or authentication is being turned on. */
const tokenCodes: readonly number[] = [
  StatusCode.unauthenticated,
  StatusCode.invalidArgument,
  StatusCode.permissionDenied,
];

export class VoterProbe {
  readonly #cluster: Cluster;
  readonly #options: SimOptions;
  readonly #ports: VoterProbePorts;
  #voters: readonly { readonly node: Node; readonly running: Running | undefined }[] = [];
  #count = 0;
  #isStopped = false;

  constructor(cluster: Cluster, options: SimOptions, ports: VoterProbePorts) {
    this.#cluster = cluster;
    this.#options = options;
    this.#ports = ports;
  }

  /**
   * The checks begin when all these voters serve, follow one leader, and have no proposal pending. Near the storage quota, a
   * proposal that an earlier fault has lost delays the member's other writes until it times out.
   */
  start(voters: readonly Node[]): void {
    if (this.#isStopped) return;
    const leader = this.#cluster.leader?.member;
    const isSettled = ({ serving, member }: Node): boolean =>
      serving && member?.leader === leader?.memberId && member?.proposalsPending === 0;
    if (leader === undefined || !voters.every(isSettled)) {
      this.#cluster.world.schedule(intervalMs, () => this.start(voters));
      return;
    }
    this.#voters = voters.map((node) => ({ node, running: node.running }));
    this.#probe();
  }

  stop(): void {
    this.#isStopped = true;
  }

  #probe(): void {
    const voter = this.#voters[this.#count++ % this.#voters.length];
    if (this.#isStopped || voter === undefined) return;
    const { node, running } = voter;
    if (node.running !== running) return this.#fail(`${node.name} has exited`);
    const timeoutMs = latencyMsMax + 3 * this.#options.heldMsMax;
    const { caller } = this.#ports;
    // The auditor tells writes apart by their values.
    const put = { key, value: bytesOf(`probe at ${this.#cluster.world.now}`) };
    caller.unary(node, kv.put, put, timeoutMs, (outcome) => this.#judge(`a put at ${node.name}`, outcome));
    caller.unary(node, kv.range, { key }, timeoutMs, (outcome) => this.#judge(`a get at ${node.name}`, outcome));
    this.#cluster.world.schedule(intervalMs, () => this.#probe());
  }

  #judge(call: string, outcome: CallOutcome<unknown>): void {
    if (this.#isStopped || outcome.kind === "ok") return;
    if (outcome.kind === "lost") return this.#fail(`${call} takes too long`);
    if (this.#options.users && tokenCodes.includes(outcome.code)) return;
    // These runs have a tiny quota. replicas.ts checks that the alarm is a voter's.
    if (this.#options.features?.includes("maintenance") && outcome.code === StatusCode.resourceExhausted) return;
    this.#fail(`${call} fails with "${outcome.message}"`);
  }

  #fail(what: string): void {
    this.#ports.violation(`${what}, although only replicas have faults`);
  }
}
