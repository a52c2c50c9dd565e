/** Breaks long loops up, because a member that backs itself up serves requests on the same event loop. */

import type { CancelSignal } from "@etcd-ts/client";
import { throwIfAborted } from "./checksum.js";

const sliceMs = 3;
const stepsPerCheck = 32;

export class Pacer {
  readonly signal: CancelSignal | undefined;
  #steps = 0;
  #sliceEndsAt = performance.now() + sliceMs;

  constructor(signal?: CancelSignal) {
    this.signal = signal;
  }

  /** Counts one step. Returns a promise when other work should run first; it rejects once the signal is aborted. */
  step(): Promise<void> | undefined {
    if (++this.#steps % stepsPerCheck !== 0 || performance.now() < this.#sliceEndsAt) return undefined;
    return new Promise<void>((resolve) => setImmediate(resolve)).then(() => {
      throwIfAborted(this.signal);
      this.#sliceEndsAt = performance.now() + sliceMs;
    });
  }

  async each<Item>(items: Iterable<Item>, visit: (item: Item) => void): Promise<void> {
    for (const item of items) {
      visit(item);
      const pause = this.step();
      if (pause !== undefined) await pause;
    }
  }
}
