/**
 * Lets the retries of one client's updates of a key take turns. The transaction's condition keeps them correct, and the queue
 * only saves attempts. So a call never waits before its first attempt, and an attempt that takes much longer than its call's last one loses its turn.
 */

import type { EtcdClient } from "../client.js";
import type { Timer } from "../transport.js";

/** A callback may take twice as long as the last time, and this much more. It may hang, or wait for an update that is behind it. */
const callbackSlackMs = 20;
const callbackMsMax = 250;
/** Likewise for the whole attempt, whose member may have stopped responding. */
const attemptSlackMs = 250;
/**
 * After more overlong attempts in a row, each lets twice as many waiters try without a turn as the last one did. So many callbacks
 * that hang are soon out of the way, and few of the other calls compete with each other.
 */
const toleratedOverruns = 2;
/** A quick callback would also win without the queue. So a call lets later ones pass for this many times as long as its callback took. */
const patienceFactor = 100;

interface Waiter {
  /** The waiter with the earliest time goes first. */
  readonly dueMs: number;
  onFirst(): void;
  /** Lets it try without a turn. */
  release(): void;
}

interface Queue {
  readonly waiters: Set<Waiter>;
  /** An attempt has lost although it had the turn. */
  isOvertaken: boolean;
  /** Overlong attempts in a row. */
  overruns: number;
}

/** The queues by key. A key is listed while an attempt has the turn. */
const queuesOf: WeakMap<EtcdClient, Map<string, Queue>> = new WeakMap();

/** The place of one call of `update` among the others for its key. */
export class UpdateQueue {
  readonly #client: EtcdClient;
  readonly #key: string;
  #isRetry = false;
  #attemptBeganMs: number;
  #attemptMs = 0;
  #callbackMs = 0;
  /** It is set while this call's attempt has the turn. */
  #turn: { readonly ended: AbortController; isOverlong: boolean } | undefined;

  /** The first attempt begins now. */
  constructor(client: EtcdClient, key: string) {
    this.#client = client;
    this.#key = key;
    this.#attemptBeganMs = client.clock.now();
  }

  /** Resolves when the call may try again: at the latest after half of its remaining time, or when the signal is aborted. */
  async enter(signal: AbortSignal, remainingMs: number | undefined): Promise<void> {
    this.#isRetry = true;
    if (!signal.aborted) {
      const queue = this.#queue;
      if (queue === undefined) this.#begin({ waiters: new Set(), isOvertaken: false, overruns: 0 });
      else await this.#wait(queue, signal, remainingMs);
    }
    this.#attemptBeganMs = this.#client.clock.now();
  }

  async runCallback<Result>(callback: () => Promise<Result>): Promise<Result> {
    const { clock } = this.#client;
    const beganMs = clock.now();
    const turn = this.#turn;
    const limitMs = Math.min(callbackMsMax, 2 * this.#callbackMs + callbackSlackMs);
    const timer: Timer | undefined = turn && clock.setTimer(limitMs, () => turn.ended.abort());
    try {
      return await callback();
    } finally {
      timer?.cancel();
      this.#callbackMs = clock.now() - beganMs;
    }
  }

  /** Whether a first attempt must not write. A caller that updates in a loop would otherwise beat every attempt from the queue. */
  get mustGiveWay(): boolean {
    return !this.#isRetry && this.#queue?.isOvertaken === true;
  }

  get #queue(): Queue | undefined {
    return queuesOf.get(this.#client)?.get(this.#key);
  }

  /** The attempt is over. */
  leave(outcome: "conflict" | "no write" | "written"): void {
    const queue = this.#queue;
    if (outcome === "conflict" && this.#turn?.ended.signal.aborted === false && queue !== undefined)
      queue.isOvertaken = true;
    this.#attemptMs = this.#client.clock.now() - this.#attemptBeganMs;
    // Retries that find nothing to write do not compete, so each of them lets two others begin.
    if (this.#isRetry && outcome === "no write") {
      const [first, second] = queue?.waiters ?? [];
      first?.release();
      if (this.#turn === undefined) second?.release();
    }
    if (this.#turn === undefined) return;
    this.#turn.isOverlong = false;
    this.#turn.ended.abort();
    this.#turn = undefined;
  }

  #wait(queue: Queue, signal: AbortSignal, remainingMs: number | undefined): Promise<void> {
    return new Promise((resolve) => {
      const stop = (): void => {
        queue.waiters.delete(waiter);
        timer?.cancel();
        signal.removeEventListener("abort", stop);
        resolve();
      };
      const waiter: Waiter = {
        dueMs: this.#client.clock.now() + patienceFactor * this.#callbackMs,
        release: stop,
        onFirst: () => {
          stop();
          this.#begin(queue);
        },
      };
      const timer = remainingMs === undefined ? undefined : this.#client.clock.setTimer(remainingMs / 2, stop);
      signal.addEventListener("abort", stop);
      queue.waiters.add(waiter);
    });
  }

  #begin(queue: Queue): void {
    const queues = queuesOf.get(this.#client) ?? new Map<string, Queue>();
    queuesOf.set(this.#client, queues.set(this.#key, queue));
    const turn = { ended: new AbortController(), isOverlong: true };
    this.#turn = turn;
    // This pause keeps the process alive for the waiters, and ends when the client is closed.
    void this.#client.sleep(2 * this.#attemptMs + attemptSlackMs, turn.ended.signal).then(() => {
      queue.overruns = turn.isOverlong ? queue.overruns + 1 : 0;
      const doublings = queue.overruns - toleratedOverruns;
      if (doublings > 0) for (const waiter of [...queue.waiters].slice(0, 2 ** doublings)) waiter.release();
      let next: Waiter | undefined;
      for (const waiter of queue.waiters) if (next === undefined || waiter.dueMs < next.dueMs) next = waiter;
      if (next === undefined) queues.delete(this.#key);
      else next.onFirst();
    });
  }
}
