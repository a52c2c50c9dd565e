/**
 * Loops that can be left while they wait. The `return` of an async generator waits for what the generator is waiting for, which
 * may never come; here it ends that wait.
 */

import { Bounds, type Wait } from "./bounds.js";
import type { ClientClock } from "./transport.js";

/** What a `for await` goes over. It may be left at any time, from outside too, by `return`. */
export interface Loop<T> extends AsyncIterableIterator<T> {
  /** Ends the loop, also while `next` waits, which then resolves with `done`. */
  return(value?: undefined): Promise<IteratorResult<T, undefined>>;
  /** Ends the loop and rejects with `error`, as a generator does. */
  throw(error: unknown): Promise<IteratorResult<T, undefined>>;
}

/**
 * Iterates over a generator whose waits all end with the signal that it is given. That signal is aborted when the loop
 * is left or `wait` ends.
 */
export function leavable<T>(
  clock: ClientClock,
  wait: Wait,
  generate: (signal: AbortSignal) => AsyncGenerator<T, void, undefined>,
): Loop<T> {
  const bounds = new Bounds(clock, wait);
  return new Leavable(bounds, generate(bounds.signal));
}

const done = { value: undefined, done: true } as const;

class Leavable<T> implements Loop<T> {
  readonly #bounds: Bounds;
  readonly #items: AsyncGenerator<T, void, undefined>;
  #left = false;

  constructor(bounds: Bounds, items: AsyncGenerator<T, void, undefined>) {
    this.#bounds = bounds;
    this.#items = items;
  }

  async next(): Promise<IteratorResult<T, undefined>> {
    try {
      const result = this.#left ? done : await this.#items.next();
      if (result.done !== true && !this.#left) return result;
    } catch (error) {
      this.#bounds.close();
      // This ends a watch that the generator has started, but not yet read from.
      this.#bounds.end();
      if (!this.#left) throw error;
    }
    this.#bounds.close();
    return done;
  }

  return(): Promise<IteratorResult<T, undefined>> {
    this.#left = true;
    this.#bounds.close();
    this.#bounds.end();
    // Ignore what the generator throws because the loop was left.
    this.#items.return().catch(() => {});
    return Promise.resolve(done);
  }

  async throw(error: unknown): Promise<never> {
    await this.return();
    throw error;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
