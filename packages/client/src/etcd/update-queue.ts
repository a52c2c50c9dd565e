/**
 * Lets the retries of one client's updates of a key take turns. The transaction's condition keeps them correct, and the queue
 * only saves attempts. So a first attempt never waits, and an attempt that takes much longer than its call's last one loses its turn.
 */

import type { EtcdClient } from "../client.js";
import type { Timer } from "../transport.js";

/** A callback may take twice as long as the last time, and this much more. It may hang, or wait for an update that is behind it. */
const callbackSlackMs = 20;
const callbackMsMax = 250;
/** Likewise for the whole attempt, whose member may have stopped responding. */
const attemptSlackMs = 250;
/** A call that has waited for this many overlong attempts in a row does without the queue from then on. */
const overrunsMax = 4;

interface Waiter {
  /** How long its callback took the last time. */
  readonly callbackMs: number;
  /** Called when an attempt ahead of it has ended its turn. */
  onTurnEnd(wasOverlong: boolean): void;
  onFirst(): void;
  /** Lets it try without a turn. */
  release(): void;
}

/** The waiters by key. A key is listed while an attempt has the turn. */
const queuesOf: WeakMap<EtcdClient, Map<string, Set<Waiter>>> = new WeakMap();

/** The place of one call of `update` among the others for its key. */
export class UpdateQueue {
  readonly #client: EtcdClient;
  readonly #key: string;
  #overruns = 0;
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
    if (this.#overruns < overrunsMax && !signal.aborted) {
      const queue = queuesOf.get(this.#client)?.get(this.#key);
      if (queue === undefined) this.#begin(new Set());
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

  /** The attempt is over. */
  leave({ triedToWrite }: { readonly triedToWrite: boolean }): void {
    this.#attemptMs = this.#client.clock.now() - this.#attemptBeganMs;
    // Retries that find nothing to write do not compete, so each of them lets two others begin.
    if (this.#isRetry && !triedToWrite) {
      const [first, second] = queuesOf.get(this.#client)?.get(this.#key) ?? [];
      first?.release();
      if (this.#turn === undefined) second?.release();
    }
    if (this.#turn === undefined) return;
    this.#turn.isOverlong = false;
    this.#turn.ended.abort();
    this.#turn = undefined;
  }

  #wait(queue: Set<Waiter>, signal: AbortSignal, remainingMs: number | undefined): Promise<void> {
    return new Promise((resolve) => {
      const stop = (): void => {
        queue.delete(waiter);
        timer?.cancel();
        signal.removeEventListener("abort", stop);
        resolve();
      };
      const waiter: Waiter = {
        callbackMs: this.#callbackMs,
        onTurnEnd: (wasOverlong) => {
          this.#overruns = wasOverlong ? this.#overruns + 1 : 0;
          if (this.#overruns >= overrunsMax) stop();
        },
        release: stop,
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

  #begin(queue: Set<Waiter>): void {
    const queues = queuesOf.get(this.#client) ?? new Map<string, Set<Waiter>>();
    queuesOf.set(this.#client, queues.set(this.#key, queue));
    const turn = { ended: new AbortController(), isOverlong: true };
    this.#turn = turn;
    // This pause keeps the process alive for the waiters, and ends when the client is closed.
    void this.#client.sleep(2 * this.#attemptMs + attemptSlackMs, turn.ended.signal).then(() => {
      for (const waiter of queue) waiter.onTurnEnd(turn.isOverlong);
      // The quickest callback goes first, because it would also win without the queue.
      let next: Waiter | undefined;
      for (const waiter of queue) if (next === undefined || waiter.callbackMs + 1 < next.callbackMs) next = waiter;
      if (next === undefined) queues.delete(this.#key);
      else next.onFirst();
    });
  }
}
