import { memberFlow } from "./fair-queue.js";
import type { Scheduler } from "./scheduler.js";

/** The scheduler as `Member.share` offers it. */
export class TurnShare {
  readonly scheduler: Scheduler;

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler;
  }

  get isFull(): boolean {
    return this.scheduler.queues.reads.isFull;
  }

  run(work: () => void, keptBytes = 0): void {
    this.scheduler.queues.reads.run(work, keptBytes, memberFlow);
  }

  defer(work: () => void): void {
    this.scheduler.queues.bulk.defer(work);
  }
}
