/**
 * Reads that take more than one slice. What they gather is in memory until it is answered, and how much that will be
 * nobody knows before: so a few go on at once, and the others wait for their turn. One that ends in its first slice, as
 * most do, never waits.
 */

import type { SlicedRead } from "@etcd-ts/store";
import type { Clock } from "../env.js";
import { runSlices, sliceUnits } from "../scheduler/slices.js";
import { isDamage } from "../storage/checksums/damage.js";

const underWayMax = 4;
const waitingMax = 10_000;
/** Only so many waiting reads keep the results of their first slice; the others start over. */
const keepingMax = 100;
/**
 * Units of the first slice while others wait: hundreds of requests may arrive in one turn, and a whole slice for each
 * would hold the loop up for seconds. Enough for a page of keys.
 */
const contendedUnits = 128;

/** The response budget, as one request sees it. */
export interface ReadBudget {
  isAvailable(): boolean;
  /** Calls `resume` when it is, unless the request has ended or is refused. */
  wait(resume: () => void): void;
}

export class LongReads {
  readonly #clock: Clock;
  #underWay = 0;
  /** In the order in which they came. */
  readonly #waiting = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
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
  ): () => void {
    const first = stepOf(read, this.#waiting.size === 0 ? sliceUnits : contendedUnits);
    if (first !== undefined || this.#waiting.size >= waitingMax) {
      if (first === undefined) read.cancel();
      done(first);
      return () => {};
    }
    let isOver = false;
    let hasBegun = false;
    let stop = (): void => {};
    const begin = (): void => {
      // Given up between its turn's announcement and its beginning.
      if (isOver) return this.#end();
      if (budget?.isAvailable() === false) {
        // A slow client must not hold back compaction, nor the reads of other clients.
        read.suspend();
        budget.wait(enqueue);
        return this.#end();
      }
      hasBegun = true;
      const step = (): Result | "corrupt" | undefined => stepOf(read, sliceUnits);
      stop = runSlices(this.#clock, step, (result) => {
        isOver = true;
        done(result);
        // What waits looks whether there is room for its answer once this one's is counted.
        this.#end();
      });
    };
    const enqueue = (): void => {
      if (this.#waiting.size >= keepingMax) read.suspend();
      this.#waiting.add(begin);
      this.#beginNext();
    };
    enqueue();
    return () => {
      if (isOver) return;
      isOver = true;
      stop();
      read.cancel();
      this.#waiting.delete(begin);
      if (hasBegun) this.#end();
    };
  }

  #end(): void {
    this.#underWay--;
    this.#beginNext();
  }

  /** In a later turn: whoever has ended may be in the midst of its answer. */
  #beginNext(): void {
    const [begin] = this.#waiting;
    if (begin === undefined || this.#underWay >= underWayMax) return;
    this.#waiting.delete(begin);
    this.#underWay++;
    this.#clock.defer(begin);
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
