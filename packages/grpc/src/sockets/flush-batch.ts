/**
 * Flushes the sockets that got output outside of their own `data` events, all together at the end of the current work,
 * so that responses that became ready together are written together.
 */

import type { TimeBudget } from "../core/time-budget.js";
import { loopBudget } from "./loop-budget.js";
import { nextTick, queueMicrotask } from "./real-timers.js";

/**
 * What the refill of a drained socket is charged, since its work is spread over callbacks and cannot be timed. Without a
 * limit, a socket that accepts bytes as fast as they are produced would monopolise the loop.
 */
const refillMs = 0.5;

/** What has output. */
export interface Flushable {
  flush(): void;
}

export class FlushBatch {
  #waiting: Flushable[] = [];
  #scheduled = false;
  #isGathering = false;
  readonly #budget: TimeBudget;

  constructor(budget: TimeBudget = loopBudget) {
    this.#budget = budget;
  }

  /** Schedules a flush after the pending microtasks. Call it at most once per socket until then. */
  add(socket: Flushable): void {
    this.#waiting.push(socket);
    if (!this.#isGathering) this.#schedule();
  }

  /** Runs `work` and flushes right afterwards, which avoids Node's microtask and `nextTick` queues. */
  runAfter(work: () => void): void {
    this.#isGathering = true;
    try {
      work();
    } finally {
      this.#isGathering = false;
      this.run();
    }
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    queueMicrotask(() =>
      nextTick(() => {
        this.#scheduled = false;
        this.run();
      }),
    );
  }

  /** Like `add`, for a drained socket with a large backlog. The flush may be put off to a later event-loop iteration. */
  refill(socket: Flushable): void {
    const fill = (): void => {
      this.#budget.charge("sending", refillMs);
      this.add(socket);
    };
    if (this.#budget.admits("sending")) fill();
    else this.#budget.wait("sending", fill);
  }

  /** Flushes at once, for a caller that is about to block the event loop. */
  run(): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    this.#waiting = [];
    for (const socket of waiting) socket.flush();
  }
}

/** Shared by all sockets of this process. */
export const flushBatch: FlushBatch = new FlushBatch();

/** Does `work`, and then writes the responses that it has made ready. */
export function flushResponsesAfter(work: () => void): void {
  flushBatch.runAfter(work);
}

/** Writes the pending responses of all servers now, instead of at the end of the current work. */
export function flushResponses(): void {
  flushBatch.run();
}
