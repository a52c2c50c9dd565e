/**
 * Keeps event-loop iterations short when clients send faster than the process reads. A long iteration lets more input gather,
 * which makes the next one longer still, until ticks and the ends of WAL writes are seconds late. So once reading has gone on
 * for the budget's cap, the remaining connections wait for the next iteration. Those that have lately sent least go first.
 */

import { loopBudget } from "./loop-budget.js";
import { setImmediate } from "./real-timers.js";

/** The measurement starts after so many bytes, because a callback for each small chunk would slow a calm event loop. */
const unmeasuredBytesMax = 1024;

export interface WaitingReader {
  /** About how many frames it has read lately. */
  readonly recentFrames: number;
  resume(): void;
}

export class ReadingLimit {
  readonly #budget: { readonly capMs: number };
  /** When this iteration began to read. */
  #sinceMs: number | undefined;
  #unmeasuredBytes = 0;
  readonly #waiting: WaitingReader[] = [];

  constructor(budget: { readonly capMs: number }) {
    this.#budget = budget;
  }

  /** With false, the connection must leave the chunk unread, and call `wait`. */
  admits(chunkBytes: number, nowMs: number): boolean {
    if (this.#sinceMs !== undefined) return nowMs - this.#sinceMs < this.#budget.capMs;
    this.#unmeasuredBytes += chunkBytes;
    if (this.#unmeasuredBytes > unmeasuredBytesMax) {
      this.#unmeasuredBytes = 0;
      this.#sinceMs = nowMs;
      setImmediate(this.#onIterationEnd);
    }
    return true;
  }

  wait(reader: WaitingReader): void {
    this.#waiting.push(reader);
  }

  readonly #onIterationEnd = (): void => {
    this.#sinceMs = undefined;
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting.splice(0).sort((a, b) => a.recentFrames - b.recentFrames);
    // Raft's work and the responses of this iteration go first.
    setImmediate(() => {
      for (const reader of waiting) reader.resume();
    });
  };
}

/** Shared by all sockets of this process, as its event loop is. */
export const readingLimit: ReadingLimit = new ReadingLimit(loopBudget);
