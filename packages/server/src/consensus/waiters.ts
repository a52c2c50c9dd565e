/**
 * Proposals that wait for their result, at most a fixed number of them. All have the same timeout. Their owner looks
 * for expired ones at every tick, because a timer for each would cost more than the proposal itself.
 */

import { IdTable } from "@etcd-ts/grpc";

export interface Waiter<T> {
  /** Monotonic milliseconds. */
  readonly startedAt: number;
  readonly done: (result: T) => void;
}

export class Waiters<T, Each extends Waiter<T> = Waiter<T>> {
  readonly #waiters = new IdTable<Each>();
  readonly #countMax: number;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  get count(): number {
    return this.#waiters.size;
  }

  get full(): boolean {
    return this.#waiters.size >= this.#countMax;
  }

  add(key: number, waiter: Each): void {
    this.#waiters.set(key, waiter);
  }

  get(key: number): Each | undefined {
    return this.#waiters.get(key);
  }

  /** Removes a waiter, to which the caller must deliver a result. Returns undefined if there is none under this key. */
  take(key: number): Each | undefined {
    return this.#waiters.take(key);
  }

  /** The waiters that match `isWanted`, lowest key first. */
  filter(isWanted: (waiter: Each) => boolean): readonly Each[] {
    return this.#waiters.entries(isWanted).map(([, waiter]) => waiter);
  }

  /** Ends a wait with its result; false if there is no waiter under this key. */
  settle(key: number, result: T): boolean {
    const waiter = this.#waiters.take(key);
    if (waiter === undefined) return false;
    waiter.done(result);
    return true;
  }

  /** Ends a wait without a result. */
  forget(key: number): void {
    this.#waiters.take(key);
  }

  /** Ends every wait that `isOver`, with a result made for each, the lowest key first. */
  end(isOver: (waiter: Each, key: number) => boolean, result: (key: number, waiter: Each) => T): void {
    for (const [key, waiter] of this.#waiters.entries(isOver)) {
      if (this.#waiters.take(key) !== undefined) waiter.done(result(key, waiter));
    }
  }

  settleAll(result: () => T): void {
    this.end(() => true, result);
  }
}
