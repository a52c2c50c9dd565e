/** One signal and one timeout for an operation that consists of many calls. */

import { abortReason, deadlineError } from "./errors.js";
import type { CancelSignal, ClientClock } from "./transport.js";

/** How long to wait for something. */
export interface Wait {
  /** Aborts the wait, which ends with the signal's `reason`. */
  readonly signal?: CancelSignal | undefined;
  /** Limits the whole wait. Without it there is no limit. */
  readonly timeoutMs?: number | undefined;
}

export class Bounds {
  readonly #controller: AbortController = new AbortController();
  readonly #releases: (() => void)[] = [];
  #isTimedOut = false;

  constructor(clock: ClientClock, { signal, timeoutMs }: Wait) {
    // Plain JavaScript callers may pass null for an absent option.
    if (signal) this.endWith(signal, () => abortReason(signal));
    if (timeoutMs === undefined || timeoutMs === null) return;
    const timer = clock.setTimer(timeoutMs, () => {
      this.#isTimedOut = !this.signal.aborted;
      this.end(deadlineError());
    });
    this.#releases.push(() => timer.cancel());
  }

  /** Aborted when the wait is cancelled or times out. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Whether `timeoutMs` is what ended the wait. */
  get isTimedOut(): boolean {
    return this.#isTimedOut;
  }

  end(reason?: unknown): void {
    this.#controller.abort(reason);
  }

  /** Ends the wait when the signal is aborted, with this reason. */
  endWith(signal: CancelSignal, reason: () => unknown): void {
    const onAbort = (): void => this.end(reason());
    signal.addEventListener("abort", onAbort);
    this.#releases.push(() => signal.removeEventListener("abort", onAbort));
    if (signal.aborted) onAbort();
  }

  /**
   * The work's result, or a rejection as soon as the wait ends. The work then continues, and its result is passed to
   * `late`, which undoes it and does not reject.
   */
  race<T>(work: Promise<T>, late?: (result: T) => Promise<void>): Promise<T> {
    const { signal } = this;
    return new Promise((resolve, reject) => {
      const onAbort = (): void => reject(signal.reason);
      signal.addEventListener("abort", onAbort);
      if (signal.aborted) onAbort();
      work
        .then((result) => (signal.aborted ? late?.(result) : resolve(result)), reject)
        .finally(() => signal.removeEventListener("abort", onAbort));
    });
  }

  /** Removes the listeners from the signals, and cancels the timer. */
  close(): void {
    for (const release of this.#releases.splice(0)) release();
  }
}

/** Does work that consists of many calls under one signal. */
export async function bounded<T>(clock: ClientClock, wait: Wait, work: (bounds: Bounds) => Promise<T>): Promise<T> {
  const bounds = new Bounds(clock, wait);
  try {
    return await work(bounds);
  } finally {
    bounds.close();
  }
}
