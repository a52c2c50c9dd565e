/**
 * Reads that take more than one slice. What they gather stays in memory until they respond, and its size is unknown
 * beforehand, so a few run at once and the others wait. A read that ends in its first slice, as most do, never waits.
 */

import type { SlicedRead } from "@etcd-ts/store";
import { type FairQueue, type Flow, memberFlow } from "../scheduler/fair-queue.js";
import { longReads, quantumMs } from "../scheduler/limits.js";
import type { WorkQueue } from "../scheduler/scheduler.js";
import { isDamage } from "../storage/checksums/damage.js";

const { runningMax, keepingMax, sliceUnits, contendedUnits } = longReads;

/** The response budget, as one request sees it. */
export interface ReadBudget {
  isAvailable(): boolean;
  /** Calls `resume` when it is, unless the request has ended or is refused. */
  wait(resume: () => void): void;
}

export class LongReads {
  readonly #slices: WorkQueue;
  readonly #waiting: FairQueue<() => void>;
  /** The flow of each running read. */
  readonly #running: Flow[] = [];

  constructor(slices: WorkQueue, waiting: FairQueue<() => void>) {
    this.#slices = slices;
    this.#waiting = waiting;
  }

  /**
   * Carries a read to its end; `done` gets undefined, at once, when too many wait, and "corrupt" when the read meets a
   * damaged row. With a `budget`, it does not begin while the responses before it have used that up. Returns a function
   * that gives it up.
   */
  run<Result>(
    read: SlicedRead<Result>,
    done: (result: Result | "corrupt" | undefined) => void,
    budget?: ReadBudget,
    flow: Flow = memberFlow,
    keptBytes = 0,
  ): () => void {
    const first = stepOf(read, this.#waiting.depthOf(flow) === 0 ? sliceUnits : contendedUnits);
    if (first !== undefined || this.#waiting.rejects(flow)) {
      if (first === undefined) read.cancel();
      done(first);
      return () => {};
    }
    let isOver = false;
    const step = (): void => {
      if (isOver) return this.#end(flow);
      const result = stepOf(read, sliceUnits);
      this.#waiting.charge(flow, quantumMs);
      if (result === undefined) return this.#slices.defer(step, flow);
      isOver = true;
      done(result);
      // The next read checks the response budget once this response is counted in it.
      this.#end(flow);
    };
    const begin = (): void => {
      if (isOver || budget?.isAvailable() !== false) return step();
      // A slow client must not hold back compaction, nor the reads of other clients.
      read.suspend();
      budget.wait(enqueue);
      this.#end(flow);
    };
    const enqueue = (): void => {
      if (this.#waiting.depth >= keepingMax) read.suspend();
      this.#waiting.push(flow, () => (isOver ? this.#release(flow) : this.#slices.defer(begin, flow)), keptBytes);
      this.#beginNext();
    };
    enqueue();
    return () => {
      if (!isOver) read.cancel();
      isOver = true;
    };
  }

  #end(flow: Flow): void {
    this.#release(flow);
    this.#beginNext();
  }

  #release(flow: Flow): void {
    this.#running.splice(this.#running.indexOf(flow), 1);
  }

  #beginNext(): void {
    while (this.#running.length <= runningMax) {
      const isLastPlace = this.#running.length === runningMax;
      const next = this.#waiting.shift((flow) => !isLastPlace || !this.#running.includes(flow));
      if (next === undefined) return;
      this.#running.push(next.flow);
      this.#waiting.charge(next.flow, quantumMs);
      next.item();
    }
  }
}

/** A read changes nothing, so damage ends the read and not the member. */
function stepOf<Result>(read: SlicedRead<Result>, units: number): Result | "corrupt" | undefined {
  try {
    return read.step(units);
  } catch (error) {
    if (!isDamage(error)) throw error;
    read.cancel();
    return "corrupt";
  }
}
