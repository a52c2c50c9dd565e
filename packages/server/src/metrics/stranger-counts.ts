/** Counts the Raft requests of processes that take this member for their peer, but are not in its cluster. */

import type { Strangers } from "@etcd-ts/api";

const callersMax = 16;
/** A peer repeats a refused request several times a second, so one that is silent for this long has stopped. */
const silenceMsMax = 5000;
/** A member that has just been added is refused a few times. */
const requestsMin = 20;

interface Caller {
  readonly clusterId: bigint;
  readonly firstMs: number;
  lastMs: number;
  requests: number;
}

/** All times are monotonic milliseconds. */
export class StrangerCounts {
  /** When the member began to take requests. */
  startedMs = 0;
  readonly #callers = new Map<bigint, Caller>();

  /** Callers beyond the limit are not counted. */
  refused({ memberId, clusterId }: { readonly memberId: bigint; readonly clusterId: bigint }, nowMs: number): void {
    for (const [id, { lastMs }] of this.#callers) if (nowMs - lastMs > silenceMsMax) this.#callers.delete(id);
    const caller = this.#callers.get(memberId) ?? { clusterId, firstMs: nowMs, lastMs: nowMs, requests: 0 };
    caller.lastMs = nowMs;
    caller.requests++;
    if (this.#callers.size < callersMax) this.#callers.set(memberId, caller);
  }

  /** The cluster with the most members that keep calling, if there is one. */
  view(nowMs: number): Strangers | undefined {
    const all = [...this.#callers].filter(
      ([, one]) => nowMs - one.lastMs <= silenceMsMax && one.requests >= requestsMin,
    );
    const [most] = all
      .map(([, { clusterId }]) => all.filter(([, other]) => other.clusterId === clusterId))
      .sort((a, b) => b.length - a.length);
    return (
      most && {
        memberIds: most.map(([id]) => String(id)),
        requests: most.reduce((sum, [, { requests }]) => sum + requests, 0),
        isSinceStart: most.every(([, { firstMs }]) => firstMs - this.startedMs <= silenceMsMax),
      }
    );
  }
}
