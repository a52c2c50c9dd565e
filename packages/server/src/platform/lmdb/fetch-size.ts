/**
 * How many blocks a thread fetches at once. The first block of a batch waits for its last, so batches should be small. But a
 * thread gets at most one batch in each event-loop iteration, so on a busy member small batches would leave it idle.
 */

import { setImmediate } from "node:timers";

const blocks = { min: 32, max: 256 };

export class FetchSize {
  #blocksMax: number = blocks.min;

  get blocksMax(): number {
    return this.#blocksMax;
  }

  /** The size doubles after a full batch that has ended by the next iteration, and halves after any slower batch. */
  async follow(count: number, fetch: Promise<unknown>): Promise<void> {
    const isFull = count >= this.#blocksMax;
    let isSlow = false;
    if (isFull || this.#blocksMax > blocks.min) {
      // The first callback may run before the loop has looked for results.
      setImmediate(() =>
        setImmediate(() => {
          isSlow = true;
        }),
      );
    }
    await fetch;
    if (isSlow) this.#blocksMax = Math.max(blocks.min, this.#blocksMax / 2);
    else if (isFull) this.#blocksMax = Math.min(blocks.max, this.#blocksMax * 2);
  }
}
