import { memberFlow } from "./fair-queue.js";
import { Scheduler, type SchedulerClock } from "./scheduler.js";

/** The scheduler as `Member.share` offers it. */
export class TurnShare {
  readonly scheduler: Scheduler;

  constructor(clock: SchedulerClock) {
    this.scheduler = new Scheduler(clock);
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
