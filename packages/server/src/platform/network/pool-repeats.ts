/**
 * Decides which requests of a group are sent again, because their connections may be dead. One overdue request at a time is
 * tried on a new connection. If that responds first, the requests on the other silent connections are repeated too.
 */

import { first, type Job, type PoolClock } from "./pool-parts.js";

export class PoolRepeats<C, Result> {
  readonly #clock: PoolClock;
  readonly #onOverdue: () => void;
  /** They have had no response for `repeatAfterMs`. */
  readonly #overdue = new Set<Job<C, Result>>();
  readonly #due = new Set<Job<C, Result>>();
  /** The new connection for an overdue request, until that request has ended. */
  #trial: C | undefined;

  constructor(clock: PoolClock, onOverdue: () => void) {
    this.#clock = clock;
    this.#onOverdue = onOverdue;
  }

  /** Their connections are suspect. They go before the requests that wait. */
  get due(): ReadonlySet<Job<C, Result>> {
    return this.#due;
  }

  get firstOverdue(): Job<C, Result> | undefined {
    return first(this.#overdue);
  }

  get needsTrial(): boolean {
    return this.#overdue.size > 0 && this.#trial === undefined;
  }

  isTrial(connection: C): boolean {
    return connection === this.#trial;
  }

  beginTrial(connection: C): void {
    this.#trial = connection;
  }

  /** It has no effect for any other connection than the trial's. */
  endTrial(connection: C): void {
    if (this.isTrial(connection)) this.#trial = undefined;
  }

  /** The trial's connection could not be opened, so the overdue requests wait for another period. */
  postponeTrial(): void {
    this.#trial = undefined;
    for (const job of this.#overdue) this.watch(job);
    this.#overdue.clear();
  }

  /** Starts the time after which a request that was sent is overdue. */
  watch(job: Job<C, Result>): void {
    const { repeatAfterMs } = job.request;
    if (repeatAfterMs === undefined) return;
    job.repeatTimer = this.#clock.setTimer(repeatAfterMs, () => {
      this.#overdue.add(job);
      this.#onOverdue();
    });
  }

  /** The request's connection has become suspect. A request is repeated at most once. */
  suspect(job: Job<C, Result>): void {
    if (job.request.repeatAfterMs === undefined || job.isRepeated) return;
    this.remove(job);
    this.#due.add(job);
  }

  remove(job: Job<C, Result>): void {
    job.repeatTimer?.cancel();
    this.#due.delete(job);
    this.#overdue.delete(job);
  }
}
