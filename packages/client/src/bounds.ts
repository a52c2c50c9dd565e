/** What ends a wait that consists of many calls: one signal for all of them. */

import { abortReason, deadlineError } from "./errors.js";
import type { CancelSignal, ClientClock } from "./transport.js";

/** How long to wait for something. */
export interface Wait {
  /** Gives the wait up: it ends with the signal's `reason`. */
  readonly signal?: CancelSignal | undefined;
  /** Milliseconds for all of it; undefined = for as long as it takes. */
  readonly timeoutMs?: number | undefined;
}

export class Bounds {
  readonly #controller: AbortController = new AbortController();
  readonly #releases: (() => void)[] = [];
  #isTimedOut = false;

  constructor(clock: ClientClock, { signal, timeoutMs }: Wait) {
    // Programs without a compiler pass null for what they do not have.
    if (signal) this.endWith(signal, () => abortReason(signal));
    if (timeoutMs === undefined || timeoutMs === null) return;
    const timer = clock.setTimer(timeoutMs, () => {
      this.#isTimedOut = !this.signal.aborted;
      this.end(deadlineError());
    });
    this.#releases.push(() => timer.cancel());
  }

  /** Aborted when the wait is over before its time. */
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
   * The work's result, or a rejection as soon as the wait ends. The work goes on then, and what it comes to is handed to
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

  /** Lets go of the signals and the timer. */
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
