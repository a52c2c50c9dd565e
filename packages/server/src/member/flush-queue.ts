/**
 * Work that runs once at the end of an event-loop iteration, however often it was requested during it. This is mainly
 * sending what has become ready on watch streams.
 */

import type { Clock } from "../env.js";

export class FlushQueue {
  readonly #clock: Clock;
  readonly #took: (ms: number) => void;
  #callbacks: (() => void)[] = [];
  #scheduled = false;

  /** `took` receives the duration of each run. */
  constructor(clock: Clock, took: (ms: number) => void) {
    this.#clock = clock;
    this.#took = took;
  }

  add(callback: () => void): void {
    this.#callbacks.push(callback);
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#clock.defer(() => {
      this.#scheduled = false;
      this.runNow();
    });
  }

  /** Runs what was added so far; what is added meanwhile waits for the next time. */
  runNow(): void {
    if (this.#callbacks.length === 0) return;
    const callbacks = this.#callbacks;
    this.#callbacks = [];
    const startedAt = this.#clock.now();
    for (const callback of callbacks) callback();
    this.#took(this.#clock.now() - startedAt);
  }
}
