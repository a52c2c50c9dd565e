/**
 * The threads of fetch.worker.ts: one for each fetch that is under way. They are not those of Node's pool, where each read
 * would be a task of its own. A thread takes about 8 MB, so it ends when it has been idle for a while.
 */

import { setImmediate } from "node:timers";
import type { Worker } from "node:worker_threads";
import { latin1FromBytes } from "@etcd-ts/api";
import { clearTimeout, setTimeout } from "@etcd-ts/grpc";
import { workerFile } from "../bundled-file.js";
import { startWorker } from "../start-worker.js";

export interface FetchOptions {
  readonly path: string;
  readonly table: string;
}

const idleMsMax = 30_000;
/** Touching cached pages takes microseconds, so a fetch that takes this long on Node's pool has probably not begun. */
const poolWaitMsMax = 20;

interface Thread {
  readonly worker: Worker;
  /** Ends its fetch; undefined while it is idle. */
  resolve: (() => void) | undefined;
  readonly idleTimer: NodeJS.Timeout;
}

export class FetchThreads {
  readonly #options: FetchOptions;
  readonly #threads = new Set<Thread>();
  #isUsable = true;
  /** How many fetches are still on Node's pool after `poolWaitMsMax`. */
  #overdueCount = 0;

  constructor(options: FetchOptions) {
    this.#options = options;
  }

  /** Reads the values into the page cache. Undefined if the threads' program is missing or has failed. Never rejects. */
  fetch(keys: readonly Uint8Array[]): Promise<void> | undefined {
    if (!this.#isUsable) return undefined;
    const thread = [...this.#threads].find(({ resolve }) => resolve === undefined) ?? this.#start();
    if (thread === undefined) return undefined;
    // Both threads would allocate a buffer for each array in a message.
    thread.worker.postMessage(keys.map((key) => latin1FromBytes(key)));
    return new Promise((resolve) => {
      thread.resolve = resolve;
    });
  }

  /** Fetches by `touch`, which is cheaper but needs Node's pool, and by `fetch` while that pool is held up. */
  async fetchOnPool(keys: readonly Uint8Array[], touch: () => Promise<unknown>): Promise<unknown> {
    if (this.#overdueCount > 0) return this.fetch(keys) ?? touch();
    const touching = touch();
    if (await endsSoon(touching)) return;
    this.#overdueCount++;
    void Promise.allSettled([touching]).then(() => this.#overdueCount--);
    return this.fetch(keys) ?? touching;
  }

  async close(): Promise<void> {
    this.#isUsable = false;
    await Promise.all([...this.#threads].map((thread) => this.#end(thread)));
  }

  #start(): Thread | undefined {
    // It stays false if the thread cannot be created.
    this.#isUsable = false;
    const file = workerFile("fetch");
    if (file === undefined) return undefined;
    const resourceLimits = { maxYoungGenerationSizeMb: 2 };
    const worker = startWorker(file, { workerData: this.#options, resourceLimits });
    const idleTimer = setTimeout(() => thread.resolve ?? this.#end(thread), idleMsMax).unref();
    const thread: Thread = { worker, resolve: undefined, idleTimer };
    worker.on("message", () => {
      thread.resolve?.();
      thread.resolve = undefined;
      idleTimer.refresh();
    });
    worker.on("error", () => void this.close());
    this.#threads.add(thread);
    this.#isUsable = true;
    return thread;
  }

  async #end(thread: Thread): Promise<void> {
    this.#threads.delete(thread);
    clearTimeout(thread.idleTimer);
    await thread.worker.terminate();
    thread.resolve?.();
  }
}

function endsSoon(work: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve, reject) => {
    // After a long iteration of the loop, timers fire before the pool's results are seen.
    const timer = setTimeout(() => setImmediate(resolve, false), poolWaitMsMax);
    work.then(() => {
      clearTimeout(timer);
      resolve(true);
    }, reject);
  });
}
