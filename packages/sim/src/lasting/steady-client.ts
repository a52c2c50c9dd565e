/** A client of one member that puts, gets, watches and renews at a steady rate, and records how it was served. */

import { kv, lease, watch } from "@etcd-ts/api";
import type { Caller, CallMethod } from "../client.js";
import type { Node } from "../cluster.js";
import { bytesOf } from "../text.js";

export interface TimedCall {
  readonly kind: "put" | "get" | "watch event" | "renewal" | "new lease";
  readonly startedAt: number;
  /** It is Infinity unless the call has succeeded. */
  endedAt: number;
}

/** With three members, the leader then has to send a quarter more than 2 Mbit/s. */
export const valueBytes = 5000;
const intervalMs = 100;
const timeoutMs = 5000;
const keptTtl = 10;
export const abandonedTtl = 2;

export class SteadyClient {
  readonly node: Node;
  readonly calls: TimedCall[] = [];
  /** The lease that it renews after each third of its time. */
  readonly keptLease: bigint;
  readonly #caller: Caller;
  /** No client of the workload reads it. */
  readonly #key: Uint8Array;
  /** The acknowledged puts whose events have not arrived. */
  #unseen: { readonly revision: number; readonly call: TimedCall }[] = [];
  #watchedRevision = 0;
  #cancelWatch: (() => void) | undefined;
  #isStopped = false;
  readonly #valueBytes: number;

  /** Its leases have the ids `leaseId` and the next one. */
  constructor(node: Node, caller: Caller, leaseId: bigint, putBytes: number) {
    this.#valueBytes = putBytes;
    this.node = node;
    this.#caller = caller;
    this.keptLease = leaseId;
    this.#key = bytesOf(`a-steady-${node.name}`);
  }

  start(): void {
    const stream = this.#caller.stream(this.node, watch.watch, {
      onMessage: ({ events }) => this.#saw(events.at(-1)?.kv?.modRevision ?? 0),
      onEnd: () => {},
    });
    stream?.send({ requestUnion: { kind: "createRequest", value: { key: this.#key } } });
    this.#cancelWatch = stream?.cancel;
    this.#caller.unary(this.node, lease.leaseGrant, { id: this.keptLease, ttl: keptTtl }, timeoutMs, () =>
      this.#every((keptTtl * 1000) / 3, () => this.#renew("renewal", this.keptLease)),
    );
    this.#every(intervalMs, () => this.#put());
    this.#every(2 * intervalMs, () => this.#call("get", kv.range, { key: this.#key, countOnly: true }, () => true));
  }

  /** It begins no more calls. */
  stop(): void {
    this.#isStopped = true;
  }

  close(): void {
    this.#cancelWatch?.();
  }

  /** Grants a lease, renews it once, and leaves it to expire. Returns its id. */
  abandonLease(): bigint {
    const id = this.keptLease + 1n;
    this.#call("new lease", lease.leaseGrant, { id, ttl: abandonedTtl }, () => {
      this.#renew("new lease", id);
      return true;
    });
    return id;
  }

  #put(): void {
    // The auditor tells writes apart by their values.
    const value = bytesOf(`${this.node.name} at ${this.#caller.world.now}`.padEnd(this.#valueBytes));
    this.#call("put", kv.put, { key: this.#key, value }, ({ header }) => {
      this.#unseen.push({ revision: header?.revision ?? 0, call: this.#begin("watch event") });
      this.#saw(0);
      return true;
    });
  }

  #saw(revision: number): void {
    this.#watchedRevision = Math.max(this.#watchedRevision, revision);
    for (const each of this.#unseen)
      if (each.revision <= this.#watchedRevision) each.call.endedAt = this.#caller.world.now;
    this.#unseen = this.#unseen.filter((each) => each.revision > this.#watchedRevision);
  }

  #renew(kind: TimedCall["kind"], id: bigint): void {
    this.#call(kind, lease.leaseKeepAlive, { id }, ({ ttl }) => ttl > 0);
  }

  #call<Init, Response>(
    kind: TimedCall["kind"],
    method: CallMethod<Init, Response>,
    request: Init,
    accepts: (response: Response) => boolean,
  ): void {
    const call = this.#begin(kind);
    this.#caller.unary(this.node, method, request, timeoutMs, (outcome) => {
      if (outcome.kind === "ok" && accepts(outcome.response)) call.endedAt = this.#caller.world.now;
    });
  }

  #begin(kind: TimedCall["kind"]): TimedCall {
    const call = { kind, startedAt: this.#caller.world.now, endedAt: Number.POSITIVE_INFINITY };
    this.calls.push(call);
    return call;
  }

  #every(periodMs: number, action: () => void): void {
    if (this.#isStopped) return;
    action();
    this.#caller.world.schedule(periodMs, () => this.#every(periodMs, action));
  }
}
