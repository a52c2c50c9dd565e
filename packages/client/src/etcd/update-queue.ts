/**
 * Lets the updates of one client that compete for a key make their attempts one at a time. The transaction's condition keeps
 * them correct, and the queue only saves attempts. So a call may always leave it, and no callback can block another call.
 */

import type { EtcdClient } from "../client.js";

/** After this time the next attempt begins anyway. The callback may hang, or wait for an update that is behind it. */
const attemptMsMax = 250;
/** A call that has waited for this many overlong attempts does without the queue from then on. */
const overrunsMax = 4;

interface Waiter {
  /** Called when an attempt ahead of it has taken too long. */
  onOverrun(): void;
  /** Called when it is the first in the queue. */
  onFirst(): void;
}

/** The waiters by key, in order. A key is listed while an attempt from its queue runs. */
const queuesOf: WeakMap<EtcdClient, Map<string, Set<Waiter>>> = new WeakMap();

/** The place of one call of `update` among the others for its key. */
export class UpdateQueue {
  readonly #client: EtcdClient;
  readonly #key: string;
  readonly #queues: Map<string, Set<Waiter>>;
  #overruns = 0;
  /** It is set while this call's attempt holds up the queue. */
  #attempt: AbortController | undefined;

  constructor(client: EtcdClient, key: string) {
    this.#client = client;
    this.#key = key;
    this.#queues = queuesOf.get(client) ?? new Map();
    queuesOf.set(client, this.#queues);
  }

  /** Whether updates of the key are competing. A new call then queues too, or new calls could starve those that wait. */
  get isInUse(): boolean {
    return this.#queues.has(this.#key);
  }

  /** Resolves when the call may make an attempt: at the latest after half of its remaining time, or when the signal is aborted. */
  async enter(signal: AbortSignal, remainingMs: number | undefined): Promise<void> {
    if (this.#overruns >= overrunsMax || signal.aborted) return;
    const queue = this.#queues.get(this.#key);
    if (queue === undefined) return this.#begin(new Set());
    await new Promise<void>((resolve) => {
      const stop = (): void => {
        queue.delete(waiter);
        timer?.cancel();
        signal.removeEventListener("abort", stop);
        resolve();
      };
      const waiter: Waiter = {
        onOverrun: () => {
          if (++this.#overruns >= overrunsMax) stop();
        },
        onFirst: () => {
          stop();
          this.#begin(queue);
        },
      };
      const timer = remainingMs === undefined ? undefined : this.#client.clock.setTimer(remainingMs / 2, stop);
      signal.addEventListener("abort", stop);
      queue.add(waiter);
    });
  }

  /** The attempt is over. */
  leave(): void {
    this.#attempt?.abort();
    this.#attempt = undefined;
  }

  #begin(queue: Set<Waiter>): void {
    this.#queues.set(this.#key, queue);
    this.#attempt = new AbortController();
    const { signal } = this.#attempt;
    // This pause keeps the process alive for the waiters, and ends when the client is closed.
    void this.#client.sleep(attemptMsMax, signal).then(() => {
      if (!signal.aborted) {
        this.#overruns = overrunsMax;
        for (const waiter of queue) waiter.onOverrun();
      }
      const [next] = queue;
      if (next === undefined) this.#queues.delete(this.#key);
      else next.onFirst();
    });
  }
}
