/** The event loop's side of the thread in commit.worker.ts: one request at a time, and its end. */

import type { Worker } from "node:worker_threads";
import { BlockDamage } from "../../storage/blocks/block.js";
import {
  type CommitOptions,
  startCommitWorker,
  type WorkerRequest,
  type WorkerResponse,
  type WorkerResults,
} from "./commit-worker.js";
import { SpaceShortage } from "./lmdb-commit.js";
import { databaseError } from "./lmdb-errors.js";

interface Pending {
  readonly resolve: (result: WorkerResults[keyof WorkerResults]) => void;
  readonly reject: (error: Error) => void;
}

export class CommitThread {
  readonly #worker: Worker;
  readonly #exited: Promise<unknown>;
  #failure: Error | undefined;
  #pending: Pending | undefined;

  /** Starts the thread, which opens the database and creates the tables that are missing. */
  constructor(file: string, options: CommitOptions) {
    const { directory } = options;
    const worker = startCommitWorker(file, options);
    this.#worker = worker;
    this.#exited = new Promise((resolve) => worker.once("exit", resolve));
    worker.on("message", (response: WorkerResponse) => {
      const pending = this.#takePending();
      if (!("error" in response)) pending?.resolve(response);
      else if (response.isBlockDamage) pending?.reject(new BlockDamage(response.error));
      else {
        const cause = response.isShortage ? new SpaceShortage(response.error) : response.error;
        pending?.reject(databaseError("commit", directory, cause));
      }
    });
    worker.on("error", (error) => {
      this.#failure = databaseError("commit", directory, error);
      this.#takePending()?.reject(this.#failure);
    });
  }

  /** Rejects with `DiskError` or `BlockDamage`. */
  request<Request extends WorkerRequest>(
    request: Request,
    transferred: ArrayBuffer[] = [],
  ): Promise<WorkerResults[Request["kind"]]> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure);
      this.#pending = { resolve: resolve as Pending["resolve"], reject };
      this.#worker.postMessage(request, transferred);
    });
  }

  /** Resolves when the thread has closed the database and ended. */
  async close(): Promise<void> {
    this.#worker.postMessage(undefined);
    await this.#exited;
  }

  #takePending(): Pending | undefined {
    const pending = this.#pending;
    this.#pending = undefined;
    return pending;
  }
}
