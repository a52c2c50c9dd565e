/**
 * Reads that take more than one slice. What they gather stays in memory until they respond, and its size is unknown
 * beforehand, so a few run at once and the others wait. A read that ends in its first slice, as most do, never waits.
 *
 * When the running reads have gathered more than the memory allows, the oldest goes on, and the others start over later.
 * The oldest alone may take more than they share, but only while the responses before it have not used up their budget.
 */

import { StatusCode } from "@etcd-ts/grpc";
import type { SlicedRead } from "@etcd-ts/store";
import { Fetches } from "@etcd-ts/store";
import type { LimitStatus } from "../refusal.js";
import { type EarlierQueue, type FairQueue, type Flow, memberFlow, type Timed } from "../scheduler/fair-queue.js";
import { longReads, quantumMs } from "../scheduler/limits.js";
import type { WorkQueue } from "../scheduler/scheduler.js";
import { isDamage } from "../storage/checksums/damage.js";

const { runningMax, keepingMax, keepingShare, sliceUnits, contendedUnits, overloadedUnits } = longReads;

/** The response budget, as one request sees it. */
export interface ReadBudget {
  isAvailable(): boolean;
  /** It is absent for a read that the overload rule does not cover. */
  readonly timing?: ReadTiming | undefined;
  /** Calls `resume` when it is, unless the request has ended or is refused. */
  wait(resume: () => void): void;
  /** Ends the request, in place of `done`: its response alone needs more memory than there is. */
  refuseSize(bytesMax: number): void;
}

/** See scheduler/overload.ts and send-wait.ts. */
export interface ReadTiming extends Timed {
  isOverloaded(): boolean;
  hasSendBacklog(): boolean;
  afterSendBacklog(resume: () => void): void;
}

export function responseTooLarge(bytesMax: number): LimitStatus {
  const message = `etcdserver: the response exceeds the ${bytesMax} bytes that the member's memory allows; read the range in pages, with a limit`;
  return { code: StatusCode.resourceExhausted, message, limit: "response-memory" };
}

/** The number of bytes that reads may gather for their responses. */
export interface ReadMemory {
  /** Limits all reads together. */
  readonly sharedBytesMax: number;
  /** One read while the others wait; at least as much. */
  readonly aloneBytesMax: number;
}

const unlimited: ReadMemory = { sharedBytesMax: Number.POSITIVE_INFINITY, aloneBytesMax: Number.POSITIVE_INFINITY };

export class LongReads {
  readonly #slices: WorkQueue;
  readonly #waiting: FairQueue<(mayBegin: boolean) => void>;
  /** What the waiting reads have gathered in their first slices. */
  #waitingBytes = 0;
  /** The flow of each running read. */
  readonly #running: Flow[] = [];

  /** The running reads that hold a part of their response, oldest first. */
  readonly #gathering = new Set<SlicedRead<unknown>>();
  /** The steps of those that wait for the memory of another. */
  readonly #paused: (() => void)[] = [];
  readonly #memory: ReadMemory;

  constructor(slices: WorkQueue, waiting: FairQueue<(mayBegin: boolean) => void>, memory: ReadMemory = unlimited) {
    this.#memory = memory;
    this.#slices = slices;
    this.#waiting = waiting;
  }

  get isBusy(): boolean {
    return this.#running.length > 0;
  }

  /** See `FairQueue.aheadOf`. */
  aheadOf(flow: Flow, earlier: EarlierQueue): number {
    return this.#waiting.aheadOf(flow, earlier);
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
    let isOver = false;
    // The gets of the flow must not wait behind the many rows of its ranges.
    const fetches = new Fetches({ flow: `ranges of ${flow}`, hasEnded: () => isOver });
    const first = stepOf(read, this.#firstUnits(flow, budget?.timing), fetches);
    if (first !== undefined || this.#waiting.rejects(flow)) {
      isOver = true;
      if (first === undefined) read.cancel();
      done(first);
      return () => {};
    }
    const step = (): void => {
      if (isOver) return this.#end(flow, read);
      if (fetches.pending > 0) return fetches.whenDone(() => this.#slices.defer(step, flow));
      const result = stepOf(read, sliceUnits, fetches);
      this.#waiting.charge(flow, quantumMs);
      if (result === undefined) {
        const { sharedBytesMax, aloneBytesMax } = this.#memory;
        if (budget === undefined || read.keptBytes <= aloneBytesMax) {
          if (read.keptBytes > sharedBytesMax && budget?.isAvailable() === false) return waitForBudget(budget);
          return this.#continue(read, (isPaused) => this.#slices.defer(isPaused ? begin : step, flow));
        }
        isOver = true;
        read.cancel();
        budget.refuseSize(aloneBytesMax);
      } else {
        isOver = true;
        done(result);
      }
      // The next read checks the response budget once this response is counted in it.
      this.#end(flow, read);
    };
    const begin = (): void => {
      if (isOver || budget?.isAvailable() !== false) step();
      else waitForBudget(budget);
    };
    const waitForBudget = (usedUp: ReadBudget): void => {
      // A slow client must not hold back compaction, nor the reads of other clients.
      read.suspend();
      usedUp.wait(enqueue);
      this.#end(flow, read);
    };
    const giveUp = (): void => {
      if (!isOver) read.cancel();
      isOver = true;
    };
    const enqueue = (): void =>
      this.#enqueue(read, flow, keptBytes, budget?.timing, (mayBegin) => {
        const timing = budget?.timing;
        if (!mayBegin) giveUp();
        if (isOver) this.#release(flow);
        else if (timing === undefined) this.#slices.defer(begin, flow);
        else timing.afterSendBacklog(() => this.#slices.defer(begin, flow));
      });
    enqueue();
    return giveUp;
  }

  #firstUnits(flow: Flow, timing: ReadTiming | undefined): number {
    if (timing?.hasSendBacklog() === true) return overloadedUnits;
    if (this.#waiting.depthOf(flow) === 0) return sliceUnits;
    return timing?.isOverloaded() === true ? overloadedUnits : contendedUnits;
  }

  #enqueue(
    read: SlicedRead<unknown>,
    flow: Flow,
    requestBytes: number,
    timed: Timed | undefined,
    begin: (mayBegin: boolean) => void,
  ): void {
    const fits = this.#waitingBytes + read.keptBytes <= this.#memory.sharedBytesMax * keepingShare;
    if (!fits || this.#waiting.depth >= keepingMax) read.suspend();
    const { keptBytes } = read;
    this.#waitingBytes += keptBytes;
    const leave = (mayBegin: boolean): void => {
      this.#waitingBytes -= keptBytes;
      begin(mayBegin);
    };
    this.#waiting.push(flow, leave, requestBytes, timed);
    this.#beginNext();
  }

  #continue(read: SlicedRead<unknown>, next: (isPaused: boolean) => void): void {
    const gathering = this.#gathering;
    if (read.keptBytes > 0) gathering.add(read);
    let bytes = 0;
    for (const { keptBytes } of gathering) bytes += keptBytes;
    const [oldest] = gathering;
    if (bytes <= this.#memory.sharedBytesMax || read === oldest || !gathering.has(read)) return next(false);
    read.suspend();
    gathering.delete(read);
    this.#paused.push(() => next(true));
  }

  #end(flow: Flow, read: SlicedRead<unknown>): void {
    if (this.#gathering.delete(read)) for (const next of this.#paused.splice(0)) next();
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
      next.item(next.mayBegin);
    }
  }
}

/** A read changes nothing, so damage ends the read and not the member. */
function stepOf<Result>(read: SlicedRead<Result>, units: number, fetches: Fetches): Result | "corrupt" | undefined {
  try {
    return read.step(units, fetches);
  } catch (error) {
    if (!isDamage(error)) throw error;
    read.cancel();
    return "corrupt";
  }
}
