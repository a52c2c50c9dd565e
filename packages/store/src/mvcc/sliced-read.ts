/**
 * A read that is done in slices between other work: a large range, a hash. It keeps the history it reads from being
 * compacted until it has ended or is cancelled, and starts over when a snapshot replaces the database meanwhile.
 */

import { assert } from "@etcd-ts/api";
import { Budget, type Task } from "../budget.js";
import type { Fetches } from "../fetches.js";

/** What a read holds while it runs. */
export interface ReadHold<Result> {
  readonly makeTask: (budget: Budget) => Task<Result>;
  readonly isStale: () => boolean;
  readonly release: () => void;
}

export class SlicedRead<Result> {
  readonly #open: () => ReadHold<Result>;
  readonly #budget = new Budget(0);
  #hold: ReadHold<Result> | undefined;
  /** Undefined while the read is suspended. */
  #task: Task<Result> | undefined;

  constructor(open: () => ReadHold<Result>) {
    this.#open = open;
    this.#hold = open();
    this.#task = this.#hold.makeTask(this.#budget);
  }

  /** What it has gathered so far. */
  get keptBytes(): number {
    return this.#budget.keptBytes;
  }

  /**
   * Works for about `units` keys; the result, once there is one. Must not be called after that, nor after `cancel`. With
   * `fetches`, a step may leave some pending, and the next one should wait for them.
   */
  step(units: number, fetches?: Fetches): Result | undefined {
    assert(this.#hold !== undefined, "the read is still running");
    if (this.#hold.isStale()) this.suspend();
    if (this.#task === undefined) {
      this.#hold = this.#open();
      this.#task = this.#hold.makeTask(this.#budget);
    }
    this.#budget.left = units;
    this.#budget.fetches = fetches;
    const step = this.#task.next();
    if (step.done !== true) return undefined;
    this.cancel();
    return step.value;
  }

  /** Gives up what was gathered, and the history. The next `step` starts over, with the store as it is then. */
  suspend(): void {
    if (this.#hold === undefined || this.#task === undefined) return;
    this.#hold.release();
    this.#task = undefined;
    this.#budget.keptBytes = 0;
  }

  /** Works to the end in one go. */
  finish(): Result {
    for (;;) {
      const result = this.step(Number.POSITIVE_INFINITY);
      if (result !== undefined) return result;
    }
  }

  /** Ends the read, whether or not it has a result. */
  cancel(): void {
    this.suspend();
    this.#hold = undefined;
  }
}
