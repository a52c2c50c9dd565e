/** Tells the holder of a lock or a leadership when it no longer holds: its lease is lost, or its key is gone or not first. */

import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import type { CallOptions } from "../caller.js";
import { closedError } from "../errors.js";
import { backOff } from "../persist.js";
import { waitForDeletion } from "./deletion.js";
import { ConcurrencyError } from "./errors.js";
import type { Place, Queue } from "./queue.js";

export class Ownership {
  readonly place: Place;
  readonly #queue: Queue;
  readonly #header: ResponseHeader | undefined;
  readonly #metadata: CallOptions["metadata"];
  readonly #lost: AbortController = new AbortController();
  /** Aborted when the key is no longer watched. */
  readonly #over: AbortController = new AbortController();
  #isWatching = false;

  /** `header`: of the read that showed the place to be first; undefined when another process saw that. */
  constructor(queue: Queue, place: Place, header: ResponseHeader | undefined, metadata: CallOptions["metadata"]) {
    this.place = place;
    this.#queue = queue;
    this.#header = header;
    this.#metadata = metadata;
  }

  /** Aborted at the loss. The key is watched from the first use on, so that holders who never ask cost no watch. */
  get signal(): AbortSignal {
    this.#start();
    return this.#lost.signal;
  }

  /** Also compares the clock with the lease's deadline. */
  isHeld(): boolean {
    this.#start();
    return (this.#queue.session.isAlive?.() ?? true) && !this.#over.signal.aborted;
  }

  /** The holder gives the place up; `signal` is not aborted. */
  release(): void {
    this.#queue.session.lost?.removeEventListener("abort", this.#onSessionLost);
    this.#over.abort();
  }

  lose(reason: unknown): void {
    if (this.#over.signal.aborted) return;
    this.release();
    this.#lost.abort(reason);
  }

  readonly #onSessionLost = (): void => this.lose(this.#queue.session.lost?.reason);

  #start(): void {
    if (this.#isWatching || this.#over.signal.aborted) return;
    this.#isWatching = true;
    const { lost } = this.#queue.session;
    if (lost?.aborted === true) return this.#onSessionLost();
    lost?.addEventListener("abort", this.#onSessionLost);
    this.#watchKey().then(
      () => this.lose(new ConcurrencyError("ownershipLost")),
      () => this.lose(closedError()),
    );
  }

  /** Resolves when the key no longer counts. Rejects when it is released or the client is closed. */
  async #watchKey(): Promise<void> {
    const { client } = this.#queue.session;
    const call = { signal: this.#over.signal, metadata: this.#metadata };
    let header = this.#header;
    for (let failures = 0; ; ) {
      try {
        if (header !== undefined && (await waitForDeletion(client, [this.place.key], header, call)) === "deleted")
          return;
        header = undefined;
        // A restore can bring back a key that is older than this one.
        const position = await this.#queue.position(this.place, call);
        if (!position.exists || position.ahead !== undefined) return;
        header = position.header;
        failures = 0;
      } catch {
        // Nothing is known to be lost; in an outage the lease's deadline decides.
        await backOff(client, failures++, call.signal);
      }
    }
  }
}
