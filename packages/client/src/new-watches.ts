/**
 * The watches that begin "now", and that the server has not registered yet. A later write of the client waits for them,
 * because it could otherwise overtake the registration, and the watch would never yield it.
 */

import { bounded, type Wait } from "./bounds.js";
import type { ClientClock } from "./transport.js";

/** A watch that cannot be registered must not stop the client's writes. */
const delayMsMax = 2000;

export class NewWatches {
  readonly #clock: ClientClock;
  /** For each registration, the time until which writes wait for it. The first write that waits sets that time. */
  readonly #pending: Map<Promise<unknown>, number | undefined> = new Map();

  constructor(clock: ClientClock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#pending.size === 0;
  }

  /** `created` rejects if the watch ends before it is registered. */
  add(created: Promise<unknown>): void {
    const forget = (): void => void this.#pending.delete(created);
    this.#pending.set(created, undefined);
    created.then(forget, forget);
  }

  /** Never rejects, and leaves the write half of its time. */
  async registered({ timeoutMs = Number.POSITIVE_INFINITY, signal }: Wait): Promise<void> {
    const nowMs = this.#clock.now();
    let lastMs = nowMs;
    for (const [created, untilMs = nowMs + delayMsMax] of this.#pending) {
      if (untilMs <= nowMs) this.#pending.delete(created);
      else this.#pending.set(created, untilMs);
      lastMs = Math.max(lastMs, untilMs);
    }
    if (this.isEmpty) return;
    const all = Promise.allSettled(this.#pending.keys());
    const wait = { timeoutMs: Math.min(lastMs - nowMs, timeoutMs / 2), signal };
    await bounded(this.#clock, wait, (bounds) => bounds.race(all)).catch(() => {});
  }
}
