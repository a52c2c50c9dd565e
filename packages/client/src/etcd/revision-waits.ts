/** The callers that wait until a view has reached a revision. */

import type { ClientClock, Timer } from "../transport.js";

/** A server that is behind ignores a progress request or reports too little, so it is repeated after a pause that doubles. */
const pauseMsMin = 10;
const pauseMsMax = 1_000;

interface Waiter {
  readonly revision: number;
  resolve(): void;
  reject(error: unknown): void;
}

export class RevisionWaits {
  readonly #clock: ClientClock;
  readonly #requestProgress: () => void;
  readonly #waiters: Set<Waiter> = new Set();
  #timer: Timer | undefined;
  #endedWith: Error | undefined;

  constructor(clock: ClientClock, requestProgress: () => void) {
    this.#clock = clock;
    this.#requestProgress = requestProgress;
  }

  /** Resolves at the next call of `reached` with this revision or a later one. */
  async until(revision: number, signal: AbortSignal): Promise<void> {
    if (this.#endedWith !== undefined) throw this.#endedWith;
    signal.throwIfAborted();
    let waiter: Waiter;
    const onAbort = (): void => waiter.reject(signal.reason);
    await new Promise<void>((resolve, reject) => {
      waiter = { revision, resolve, reject };
      this.#waiters.add(waiter);
      signal.addEventListener("abort", onAbort);
      this.#poll(pauseMsMin);
    }).finally(() => {
      signal.removeEventListener("abort", onAbort);
      this.#waiters.delete(waiter);
      if (this.#waiters.size === 0) this.#timer?.cancel();
    });
  }

  reached(revision: number): void {
    for (const waiter of this.#waiters) if (waiter.revision <= revision) waiter.resolve();
  }

  /** Rejects all waits, and later ones too. */
  end(error: Error): void {
    this.#endedWith ??= error;
    for (const waiter of this.#waiters) waiter.reject(error);
  }

  #poll(pauseMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(pauseMs, () => this.#poll(Math.min(pauseMsMax, 2 * pauseMs)));
    this.#requestProgress();
  }
}
