/** A clock that a test moves. */

import type { ClientClock, Timer } from "../transport.js";

export class FakeClock implements ClientClock {
  #now = 0;
  #timers: { readonly at: number; readonly callback: () => void }[] = [];

  now(): number {
    return this.#now;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const timer = { at: this.#now + delayMs, callback };
    this.#timers.push(timer);
    return {
      cancel: () => {
        this.#timers = this.#timers.filter((other) => other !== timer);
      },
    };
  }

  random(): number {
    return 0.5;
  }

  defer(callback: () => void): void {
    setImmediate(callback);
  }

  /** Fires what is due on the way, in order, and lets promises settle after each. */
  async advance(ms: number): Promise<void> {
    const end = this.#now + ms;
    await settle();
    for (;;) {
      const next = this.#timers.toSorted((a, b) => a.at - b.at)[0];
      if (next === undefined || next.at > end) break;
      this.#now = next.at;
      this.#timers = this.#timers.filter((other) => other !== next);
      next.callback();
      await settle();
    }
    this.#now = end;
  }
}

/** Turns enough for calls in the process to go there and back. */
export async function settle(): Promise<void> {
  for (let iteration = 0; iteration < 8; iteration++) await new Promise((resolve) => setImmediate(resolve));
}
