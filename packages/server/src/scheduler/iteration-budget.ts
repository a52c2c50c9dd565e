/**
 * The part of a loop turn that clients' ranges and lists may take together. Each of them works in slices, but a thousand
 * may come in one turn, and a slice for each would keep heartbeats waiting for seconds.
 */

import type { Clock } from "../env.js";

const shareMs = 10;
const waitingMax = 20_000;
const waitingBytesMax = 64 * 1024 * 1024;

interface Waiting {
  readonly work: () => void;
  readonly keptBytes: number;
}

export class TurnShare {
  readonly #clock: Clock;
  /** Since the share was last used up, be that many turns ago: to be told of each turn's end would cost each read. */
  #usedMs = 0;
  #isWorking = false;
  readonly #waiting = new Set<Waiting>();
  #waitingBytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** New calls are to be refused; those that have begun go on. */
  get isFull(): boolean {
    return this.#waiting.size >= waitingMax || this.#waitingBytes >= waitingBytesMax;
  }

  /**
   * Does `work` at once; if the share is used up, in a later turn, behind what came before. It must not throw, and keeps
   * `keptBytes` in memory while it waits.
   */
  run(work: () => void, keptBytes = 0): void {
    // What other work begins is a part of that.
    if (this.#isWorking) return work();
    if (this.#usedMs < shareMs) return this.#do(work);
    this.#waiting.add({ work, keptBytes });
    this.#waitingBytes += keptBytes;
  }

  /** As `run`, but not in this turn. */
  defer(work: () => void): void {
    this.#clock.defer(() => this.run(work));
  }

  #do(work: () => void): void {
    const beganMs = this.#clock.now();
    this.#isWorking = true;
    try {
      work();
    } finally {
      this.#isWorking = false;
    }
    this.#usedMs += this.#clock.now() - beganMs;
    if (this.#usedMs >= shareMs) this.#clock.defer(() => this.#nextTurn());
  }

  #nextTurn(): void {
    this.#usedMs = 0;
    for (const waiting of this.#waiting) {
      if (this.#usedMs >= shareMs) return;
      this.#waiting.delete(waiting);
      this.#waitingBytes -= waiting.keptBytes;
      this.#do(waiting.work);
    }
  }
}
