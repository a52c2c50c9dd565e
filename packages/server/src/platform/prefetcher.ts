/**
 * Brings values of a mapped database into the page cache on the thread pool, so that the event loop does not wait for the
 * disk when it reads them. Small and large requests have a queue each, with one batch under way: a get never waits behind a
 * list, and half of the pool's four threads stay free for the WAL.
 */

import { resourceUsage } from "node:process";

/** Touches the values of these keys on another thread. */
export type TouchValues = (keys: Uint8Array[]) => Promise<unknown>;

/** Waiting keys, beyond which the caller reads on the event loop. */
export const prefetchKeysMax = { small: 512, large: 4096 } as const;
const smallRequestKeys = 16;

const sampleEveryMs = 50;
/** Prefetching goes on for this long after the last major page fault. */
const coldForMs = 2000;

/** Whether the process had to wait for a mapped file lately. Prefetching threads count too, so it holds while they are needed. */
export class ColdFiles {
  #faults = resourceUsage().majorPageFault;
  #sampledAtMs = 0;
  #coldUntilMs = 0;

  get isCold(): boolean {
    const nowMs = performance.now();
    if (nowMs - this.#sampledAtMs >= sampleEveryMs) {
      const faults = resourceUsage().majorPageFault;
      if (faults > this.#faults) this.#coldUntilMs = nowMs + coldForMs;
      this.#faults = faults;
      this.#sampledAtMs = nowMs;
    }
    return nowMs < this.#coldUntilMs;
  }
}

export class Prefetcher {
  readonly #small: PrefetchQueue;
  readonly #large: PrefetchQueue;

  constructor(touch: TouchValues) {
    this.#small = new PrefetchQueue(touch, prefetchKeysMax.small);
    this.#large = new PrefetchQueue(touch, prefetchKeysMax.large);
  }

  /** Undefined when too many wait. Never rejects. */
  prefetch(keys: readonly Uint8Array[]): Promise<void> | undefined {
    return (keys.length <= smallRequestKeys ? this.#small : this.#large).add(keys);
  }

  /** Resolves when no thread touches the database any more. */
  async close(): Promise<void> {
    await Promise.all([this.#small.close(), this.#large.close()]);
  }
}

class PrefetchQueue {
  readonly #touch: TouchValues;
  readonly #keysMax: number;
  /** The batch that has not begun. */
  #waiting: Uint8Array[] = [];
  /** Resolves when the last batch has ended. */
  #last: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(touch: TouchValues, keysMax: number) {
    this.#touch = touch;
    this.#keysMax = keysMax;
  }

  add(keys: readonly Uint8Array[]): Promise<void> | undefined {
    if (this.#isClosed || keys.length === 0 || this.#waiting.length + keys.length > this.#keysMax) return undefined;
    if (this.#waiting.length === 0) this.#last = this.#last.then(() => this.#runBatch());
    this.#waiting.push(...keys);
    return this.#last;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#last;
  }

  async #runBatch(): Promise<void> {
    const keys = this.#waiting;
    this.#waiting = [];
    try {
      if (!this.#isClosed) await this.#touch(keys);
    } catch {
      // The read that follows meets the same error and reports it.
    }
  }
}
