/**
 * Shares one time budget per event-loop iteration among all work that can be postponed. Queues get the budget by weight, so
 * none starves, and the flows of a queue get equal shares of it.
 *
 * Raft, apply, lease renewals and gets from memory are not scheduled: they run as they arrive, ahead of the queues.
 */

import { assert } from "@etcd-ts/api";
import type { Clock } from "../env.js";
import type { QueueMetrics } from "../metrics/queue-metrics.js";
import { FairQueue, type Flow, memberFlow } from "./fair-queue.js";
import {
  busyShare,
  iterationBudgetMs,
  iterationMsMax,
  longIteration,
  type WorkLimits,
  type WorkQueueName,
  workQueues,
} from "./limits.js";

/** Work should take about a millisecond at most. If it throws, the member fails. */
export interface WorkQueue {
  readonly isFull: boolean;
  /** Whether a new request of the flow must be refused. Work that has begun is never refused. */
  rejects(flow: Flow): boolean;
  /** Does the work at once if the budget allows, and else queues it; it keeps `keptBytes` in memory meanwhile. */
  run(work: () => void, keptBytes?: number, flow?: Flow): void;
  /** Queues the work. */
  defer(work: () => void, flow?: Flow): void;
  /** The queue as one flow uses it, for `runSlices`. */
  of(flow: Flow): Pick<Clock, "defer">;
}

export type SchedulerClock = Pick<Clock, "now" | "defer" | "deferLast" | "isShortOfCpu">;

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
  /** @internal See `MemoryPlan.queueBytes`. */
  readonly queueBytesMax: number | undefined;
  /** @internal Counts the work that was queued in `bulk`. */
  bulkSlices = 0;
  readonly #clock: SchedulerClock;
  readonly #lanes: Lane[] = [];
  /** Since the queues were last served, which may be many iterations ago: a callback for each would slow short reads. */
  #usedMs = 0;
  #virtualMs = 0;
  /** Of the queues' current or last turn. */
  #budgetMs: number = iterationBudgetMs;
  /** What the running work has reserved with `reserveSlice`. */
  #reservedMs = 0;
  #wokenAtMs = 0;
  #isWorking = false;
  #isDue = false;

  constructor(clock: SchedulerClock, metrics?: QueueMetrics, queueBytesMax?: number) {
    this.#clock = clock;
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
    this.#reservedMs = Math.max(iterationBudgetMs, this.#budgetMs - this.#usedMs);
    return this.#reservedMs;
  }

  #addQueue(name: WorkQueueName, waiting: FairQueue<() => void>): WorkQueue {
    const lane = { ...workQueues[name], waiting, virtualMs: 0 };
    this.#lanes.push(lane);
    const enqueue = (work: () => void, flow: Flow, keptBytes: number): void => {
      // An idle queue saves up nothing.
      if (waiting.depth === 0) lane.virtualMs = Math.max(lane.virtualMs, this.#virtualMs);
      if (name === "bulk") this.bulkSlices++;
      waiting.push(flow, work, keptBytes);
      this.#wake();
    };
    return {
      get isFull() {
        return waiting.isFull;
      },
      rejects: (flow) => waiting.rejects(flow),
      run: (work, keptBytes = 0, flow = memberFlow) => {
        // What other work begins is a part of that.
        if (this.#isWorking) return work();
        if (this.#usedMs >= iterationBudgetMs) return enqueue(work, flow, keptBytes);
        this.#timed(lane, work);
        if (this.#usedMs >= iterationBudgetMs) this.#wake();
      },
      defer: (work, flow = memberFlow) => enqueue(work, flow, 0),
      of: (flow) => ({ defer: (work) => enqueue(work, flow, 0) }),
    };
  }

  #wake(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#wokenAtMs = this.#clock.now();
    if (this.#clock.deferLast === undefined) this.#clock.defer(this.#serve);
    else this.#clock.deferLast(this.#serve);
  }

  readonly #serve = (): void => {
    // The event loop does not idle while a callback is deferred, so all of the wait was other work.
    const waitedMs = this.#clock.now() - this.#wokenAtMs;
    this.#budgetMs = Math.min(Math.max(iterationBudgetMs, busyShare * waitedMs), iterationMsMax);
    this.#usedMs = 0;
    let takenMs = 0;
    try {
      for (let lane = this.#next(); lane !== undefined; lane = this.#next()) {
        if (this.#usedMs >= this.#budgetMs || takenMs >= iterationMsMax) break;
        this.#virtualMs = lane.virtualMs;
        const costMs = this.#serveOne(lane);
        takenMs += costMs;
        lane.virtualMs += costMs / lane.weight;
      }
      this.#serveOvertime(Math.min(waitedMs - longIteration.afterMs, longIteration.msMax) - takenMs);
    } finally {
      this.#isDue = false;
      if (this.#usedMs >= iterationBudgetMs || this.#next() !== undefined) this.#wake();
    }
  };

  /** No other queue could have had this time, so it does not count against the shares of later iterations. */
  #serveOvertime(msMax: number): void {
    if (msMax <= 0 || this.#clock.isShortOfCpu?.() !== true) return;
    const lanes = this.#lanes
      .filter(({ overtime }) => overtime !== undefined)
      .map((lane) => ({ ...lane, virtualMs: 0 }));
    for (let leftMs = msMax, lane = this.#next(lanes); leftMs > 0 && lane !== undefined; lane = this.#next(lanes)) {
      if (!lanes.some(({ overtime, waiting }) => overtime === "extends" && waiting.depth > 0)) return;
      const costMs = this.#serveOne(lane);
      leftMs -= costMs;
      lane.virtualMs += costMs / lane.weight;
    }
  }

  /** Returns what the work has cost. */
  #serveOne(lane: Lane): number {
    const queued = lane.waiting.shift();
    assert(queued !== undefined, "only a queue with work is served");
    const costMs = this.#timed(lane, queued.item);
    lane.waiting.charge(queued.flow, costMs);
    return costMs;
  }

  #next(lanes: readonly Lane[] = this.#lanes): Lane | undefined {
    let next: Lane | undefined;
    for (const lane of lanes) {
      if (lane.waiting.depth > 0 && (next === undefined || lane.virtualMs < next.virtualMs)) next = lane;
    }
    return next;
  }

  #timed(lane: Lane, work: () => void): number {
    const beganMs = this.#clock.now();
    this.#isWorking = true;
    this.#reservedMs = 0;
    try {
      work();
    } finally {
      this.#isWorking = false;
    }
    const costMs = Math.max(this.#clock.now() - beganMs, lane.costMsMin, this.#reservedMs);
    this.#usedMs += costMs * (lane.chargedShare ?? 1);
    return costMs;
  }
}
