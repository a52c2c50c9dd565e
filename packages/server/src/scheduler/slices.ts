/**
 * Long work done in slices on the loop, so that ticks, heartbeats and requests come in between. A slice ends after some
 * units of the store's work (alike on every run), or, where one row may cost a thousand times another, by the clock. Given a
 * member's clock, the slices wait in the background queue of its scheduler.
 */

import { Budget, type Task } from "@etcd-ts/store";
import type { Clock } from "../env.js";
import { sliceMs, sliceUnits, type WorkQueueName } from "./limits.js";
import { schedulerOf } from "./scheduler.js";

/** Works for one slice: the result, once there is one, undefined before. Not called after that. */
export type Slice<Result> = () => Result | undefined;

/** What postpones a slice: a clock, or a queue of the scheduler. */
export type Deferrer = Pick<Clock, "defer">;

/** Carries work to its end, its first slice at once. Returns a function that gives it up; `slice` must not throw. */
export function runSlices<Result>(
  deferrer: Deferrer,
  slice: Slice<Result>,
  done: (result: Result) => void,
): () => void {
  let isGivenUp = false;
  const step = (): void => {
    if (isGivenUp) return;
    const result = slice();
    if (result === undefined) postpone(deferrer, step);
    else done(result);
  };
  step();
  return () => {
    isGivenUp = true;
  };
}

/** As `runSlices`; rejects with what a slice throws to give up. */
export function whenDone<Result>(deferrer: Deferrer, slice: Slice<Result>): Promise<Result> {
  return new Promise((resolve, reject) => {
    const step = (): void => {
      try {
        const result = slice();
        if (result === undefined) postpone(deferrer, step);
        else resolve(result);
      } catch (error) {
        reject(error);
      }
    };
    step();
  });
}

/** That queue of the clock's scheduler, or the clock if it has none. */
export function queueOf(clock: Deferrer, queue: WorkQueueName): Deferrer {
  return schedulerOf(clock)?.queues[queue] ?? clock;
}

/** Slices of a task of the store. */
export function unitSlices<Result>(makeTask: (budget: Budget) => Task<Result>): Slice<Result> {
  const budget = new Budget(0);
  const task = makeTask(budget);
  return () => {
    budget.left = sliceUnits;
    const step = task.next();
    return step.done === true ? step.value : undefined;
  };
}

/** For a loop that awaits other things too: tells when to stop for the other work of the loop. */
export class Slices {
  readonly #clock: Clock;
  readonly #queue: WorkQueueName;
  #startedAt: number;
  #lengthMs: number = sliceMs;

  constructor(clock: Clock, queue: WorkQueueName = "background") {
    this.#clock = clock;
    this.#queue = queue;
    this.#startedAt = clock.now();
  }

  get isOver(): boolean {
    return this.#clock.now() - this.#startedAt >= this.#lengthMs;
  }

  /** Resolves in a later iteration, when the next slice begins. */
  async next(): Promise<void> {
    const clock = this.#clock;
    const lengthMs = await new Promise<number>((resolve) =>
      queueOf(clock, this.#queue).defer(() => resolve(schedulerOf(clock)?.reserveSlice() ?? sliceMs)),
    );
    this.begin();
    this.#lengthMs = lengthMs;
  }

  /** A slice begins now: the caller has been away on its own. */
  begin(): void {
    this.#startedAt = this.#clock.now();
    this.#lengthMs = sliceMs;
  }
}

/** Resolves in a later iteration. */
export function deferred(deferrer: Deferrer): Promise<void> {
  return new Promise((resolve) => postpone(deferrer, resolve));
}

function postpone(deferrer: Deferrer, work: () => void): void {
  queueOf(deferrer, "background").defer(work);
}
