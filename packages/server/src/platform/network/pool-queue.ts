/** The requests of a group that wait for a connection, oldest first. It also watches their timeouts and signals. */

import { type Job, type PoolClock, type PoolRequest, poolLimits } from "./pool-parts.js";

interface QueuePorts<C, Result> {
  added(): void;
  /** The request was aborted, or its time is over. It may have left the queue by then. */
  giveUp(job: Job<C, Result>, reason: unknown): void;
}

export class PoolQueue<C, Result> {
  readonly #clock: PoolClock;
  readonly #ports: QueuePorts<C, Result>;
  readonly #waiting = new Set<Job<C, Result>>();

  constructor(clock: PoolClock, ports: QueuePorts<C, Result>) {
    this.#clock = clock;
    this.#ports = ports;
  }

  get jobs(): ReadonlySet<Job<C, Result>> {
    return this.#waiting;
  }

  add(request: PoolRequest<C, Result>): Promise<Result> {
    const { signal, timeoutMs } = request;
    if (signal?.aborted === true) return Promise.reject(signal.reason);
    if (this.#waiting.size >= poolLimits.waitingRequests) {
      return Promise.reject(new RangeError(`${this.#waiting.size} requests already wait for a connection`));
    }
    return new Promise((resolve, reject) => {
      const abort = (): void => this.#ports.giveUp(job, signal?.reason);
      const late = (): void => {
        const error = new Error(`no response in ${timeoutMs} ms`);
        reject(error);
        // A request that had to wait keeps its connection for the whole time. Otherwise a slow peer would cost a
        // handshake for each request that is sent shortly before its end.
        const restMs = job.links.size === 0 ? 0 : job.sentAtMs + timeoutMs - this.#clock.now();
        if (restMs < 1) this.#ports.giveUp(job, error);
        else timer = this.#clock.setTimer(restMs, () => this.#ports.giveUp(job, error));
      };
      let timer = timeoutMs > 0 ? this.#clock.setTimer(timeoutMs, late) : undefined;
      signal?.addEventListener("abort", abort);
      const job: Job<C, Result> = {
        ...{ request, links: new Set(), caller: { resolve, reject } },
        ...{ sentAtMs: 0, repeatTimer: undefined, isRepeated: false },
        stopWatching() {
          timer?.cancel();
          signal?.removeEventListener("abort", abort);
        },
      };
      this.#waiting.add(job);
      request.onQueued?.(true);
      this.#ports.added();
    });
  }

  remove(job: Job<C, Result>): void {
    if (this.#waiting.delete(job)) job.request.onQueued?.(false);
  }
}
