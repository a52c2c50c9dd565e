/**
 * Divides the queues' share of the `TimeBudget` among all work that can be postponed. Queues get it by weight, so
 * none starves, and the flows of a queue get equal shares of it.
 *
 * Raft, apply, lease renewals and gets from memory are not scheduled: they run as they arrive, ahead of the queues.
 */

import { assert } from "@etcd-ts/api";
import { TimeBudget } from "@etcd-ts/grpc";
import type { Clock } from "../env.js";
import type { QueueMetrics } from "../metrics/queue-metrics.js";
import { type EarlierQueue, FairQueue, type Flow, memberFlow, type Timed } from "./fair-queue.js";
import { sliceMs, type WorkLimits, type WorkQueueName, workQueues } from "./limits.js";

/** Work should take about a millisecond at most. If it throws, the member fails. */
export interface WorkQueue extends EarlierQueue {
  /** Whether a new request of the flow must be refused. Work that has begun is never refused. */
  rejects(flow: Flow): boolean;
  /** Does the work at once if the budget allows, and else queues it; it keeps `keptBytes` in memory meanwhile. */
  run(work: () => void, keptBytes?: number, flow?: Flow, timed?: Timed): void;
  /** Queues the work. */
  defer(work: () => void, flow?: Flow): void;
  /** The queue as one flow uses it, for `runSlices`. */
  of(flow: Flow): Pick<Clock, "defer">;
}

export type SchedulerClock = Pick<Clock, "now" | "defer" | "deferLast" | "budget">;

interface Lane extends WorkLimits {
  readonly waiting: FairQueue<() => void>;
  /** Time used, divided by the weight. The lane with the least goes next. */
  virtualMs: number;
}

const schedulers = new WeakMap<object, Scheduler>();

/** The scheduler of the member that owns this clock, if any: code that works in slices is given only a clock. */
export function schedulerOf(clock: object): Scheduler | undefined {
  return schedulers.get(clock);
}

export class Scheduler {
  readonly queues: Readonly<Record<WorkQueueName, WorkQueue>>;
  readonly budget: TimeBudget;
  /** See `MemoryPlan.queueBytes`. */
  readonly queueBytesMax: number | undefined;
  /** Counts the work that was queued in `bulk`. */
  bulkSlices = 0;
  readonly #clock: SchedulerClock;
  readonly #lanes: Lane[] = [];
  /** Since the queues were last served, which may be many iterations ago: a callback for each would slow short reads. */
  #usedMs = 0;
  #virtualMs = 0;
  /** Of the queues' current or last turn. */
  #turnMs: number = sliceMs;
  /** What the running work has reserved with `reserveSlice`. */
  #reservedMs = 0;
  /** What the running work has charged with `chargeLater`. */
  #laterMs = 0;
  #isWorking = false;
  #isDue = false;

  constructor(clock: SchedulerClock, metrics?: QueueMetrics, queueBytesMax?: number) {
    this.#clock = clock;
    this.budget = clock.budget ?? new TimeBudget(clock);
    this.queueBytesMax = queueBytesMax;
    const names = Object.keys(workQueues) as WorkQueueName[];
    const queues = names.map((name) => [
      name,
      this.#addQueue(name, new FairQueue(name, clock, metrics, queueBytesMax)),
    ]);
    this.queues = Object.fromEntries(queues);
    schedulers.set(clock, this);
  }

  /** For queued work that continues in a promise, where it cannot be timed: how long it may take. It is charged that. */
  reserveSlice(): number {
    this.#reservedMs = Math.max(sliceMs, this.#turnMs - this.#usedMs);
    return this.#reservedMs;
  }

  /** For queued work that causes more, such as sending its response. */
  chargeLater(ms: number): void {
    this.#laterMs += ms;
  }

  #addQueue(name: WorkQueueName, waiting: FairQueue<() => void>): WorkQueue {
    const lane = { ...workQueues[name], waiting, virtualMs: 0 };
    this.#lanes.push(lane);
    const enqueue = (work: () => void, flow: Flow, keptBytes: number, timed?: Timed): void => {
      // An idle queue saves up nothing.
      if (waiting.depth === 0) lane.virtualMs = Math.max(lane.virtualMs, this.#virtualMs);
      if (name === "bulk") this.bulkSlices++;
      waiting.push(flow, work, keptBytes, timed);
      this.#wake();
    };
    return {
      depth: (flow) => (flow === undefined ? waiting.depth : waiting.depthOf(flow)),
      rejects: (flow) => waiting.rejects(flow),
      run: (work, keptBytes = 0, flow = memberFlow, timed) => {
        // What other work begins is a part of that.
        if (this.#isWorking) return work();
        if (this.#usedMs >= sliceMs) return enqueue(work, flow, keptBytes, timed);
        this.#timed(lane, work);
        if (this.#usedMs >= sliceMs) this.#wake();
      },
      defer: (work, flow = memberFlow) => enqueue(work, flow, 0),
      of: (flow) => ({ defer: (work) => enqueue(work, flow, 0) }),
    };
  }

  #wake(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.budget.measure();
    if (this.#clock.deferLast === undefined) this.#clock.defer(this.#serve);
    else this.#clock.deferLast(this.#serve);
  }

  readonly #serve = (): void => {
    this.#turnMs = this.budget.turnMs("queues");
    this.#usedMs = 0;
    let takenMs = 0;
    try {
      for (let lane = this.#next(); lane !== undefined; lane = this.#next()) {
        if (this.#usedMs >= this.#turnMs || takenMs >= this.budget.maxMs("queues")) break;
        this.#virtualMs = lane.virtualMs;
        const costMs = this.#serveOne(lane);
        takenMs += costMs;
        lane.virtualMs += costMs / lane.weight;
      }
    } finally {
      this.budget.charge("queues", takenMs);
      this.#isDue = false;
      if (this.#usedMs >= sliceMs || this.#next() !== undefined) this.#wake();
    }
  };

  /** Returns what the work has cost. */
  #serveOne(lane: Lane): number {
    // Refusing a call takes time too.
    const beganMs = this.#clock.now();
    const queued = lane.waiting.shift();
    assert(queued !== undefined, "only a queue with work is served");
    const costMs = this.#timed(lane, queued.mayBegin ? queued.item : undefined, beganMs);
    lane.waiting.charge(queued.flow, costMs);
    return costMs;
  }

  #next(): Lane | undefined {
    let next: Lane | undefined;
    for (const lane of this.#lanes) {
      if (lane.waiting.depth > 0 && (next === undefined || lane.virtualMs < next.virtualMs)) next = lane;
    }
    return next;
  }

  #timed(lane: Lane, work: (() => void) | undefined, beganMs: number = this.#clock.now()): number {
    this.#isWorking = true;
    this.#reservedMs = 0;
    this.#laterMs = 0;
    try {
      work?.();
    } finally {
      this.#isWorking = false;
    }
    const costMs = Math.max(this.#clock.now() - beganMs, lane.costMsMin, this.#reservedMs);
    this.#usedMs += costMs * (lane.chargedShare ?? 1) + this.#laterMs;
    return costMs + this.#laterMs;
  }
}
