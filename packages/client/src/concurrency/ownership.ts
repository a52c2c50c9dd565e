/** Tells the holder of a lock or a leadership when it no longer holds: its lease is lost, or its key is gone or not first. */

import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { bounded } from "../bounds.js";
import type { CallOptions } from "../caller.js";
import { closedError } from "../errors.js";
import { fenceOf } from "../fence.js";
import { type Compare, compare } from "../ops.js";
import { backOff } from "../persist.js";
import { isTransient } from "../retry.js";
import { waitForDeletion } from "./deletion.js";
import { ConcurrencyError } from "./errors.js";
import type { Place, Queue } from "./queue.js";

/** A holder that may neither watch nor read its key for this long gives up, because it would not notice a deletion. */
const refusedMsMax = 10_000;
/** While its reads are refused, a holder watches for this long between two attempts. */
const rereadMs = 1_000;

/** Makes the members by which a write knows a lock the holder's own, because `{ ...holder, ttl }` drops inherited ones. */
export function keepInSpread(holder: {
  readonly signal: AbortSignal;
  readonly fence: Compare;
  isHeld(): boolean;
}): void {
  const inherited = Object.getPrototypeOf(holder);
  for (const name of ["signal", "fence"]) {
    Object.defineProperty(holder, name, { enumerable: true, get: () => Reflect.get(inherited, name, holder) });
  }
  holder.isHeld = holder.isHeld.bind(holder);
}

export class Ownership {
  readonly place: Place;
  /** After a restore, another holder can have the same revision, but never the same key. */
  readonly fence: Compare;
  readonly #queue: Queue;
  readonly #header: ResponseHeader | undefined;
  readonly #metadata: CallOptions["metadata"];
  readonly #lost: AbortController = new AbortController();
  /** Aborted when the key is no longer watched. */
  readonly #over: AbortController = new AbortController();
  #isWatching = false;
  #refusedSince: number | undefined;

  /** `header` comes from the read that showed the place to be first. It is undefined if another process made that read. */
  constructor(queue: Queue, place: Place, header: ResponseHeader | undefined, metadata: CallOptions["metadata"]) {
    this.place = place;
    this.#queue = queue;
    this.#header = header;
    this.#metadata = metadata;
    this.fence = fenceOf(compare.createRevision(place.key, "=", place.revision), {
      client: queue.session.client.kv,
      clusterId: header?.clusterId,
      ended: this.#over.signal,
      onFailed: (error) => this.lose(error),
    });
  }

  /**
   * The ownership of a place that was just acquired. Its key is watched at once if this process renews the lease. A member that
   * acquires for a caller of its lock service does not stay to see the loss.
   */
  static acquired(queue: Queue, place: Place, header: ResponseHeader, metadata: CallOptions["metadata"]): Ownership {
    const ownership = new Ownership(queue, place, header, metadata);
    if (queue.session.lost !== undefined) ownership.watch();
    return ownership;
  }

  /** Aborted at the loss. */
  get signal(): AbortSignal {
    this.watch();
    return this.#lost.signal;
  }

  /** It also compares the clock with the lease's deadline. */
  isHeld(): boolean {
    this.watch();
    return (this.#queue.session.isAlive?.() ?? true) && !this.#over.signal.aborted;
  }

  /** The holder gives the place up; `signal` is not aborted. */
  release(): void {
    const { lost, ended } = this.#queue.session;
    for (const signal of [lost, ended]) signal?.removeEventListener("abort", this.#onSessionLost);
    this.#over.abort();
  }

  lose(reason: unknown): void {
    if (this.#over.signal.aborted) return;
    this.release();
    this.#lost.abort(reason);
  }

  readonly #onSessionLost = (): void =>
    this.lose(this.#queue.session.lost?.reason ?? new ConcurrencyError("sessionExpired"));

  /** Starts to watch the key, unless it is watched already. */
  watch(): void {
    if (this.#isWatching || this.#over.signal.aborted) return;
    this.#isWatching = true;
    const { lost, ended } = this.#queue.session;
    if (lost?.aborted === true || ended?.aborted === true) return this.#onSessionLost();
    for (const signal of [lost, ended]) signal?.addEventListener("abort", this.#onSessionLost);
    this.#watchKey().then(
      () => this.lose(new ConcurrencyError("ownershipLost")),
      () => this.lose(closedError()),
    );
  }

  /**
   * Resolves when the key no longer counts. Rejects when it is released or the client is closed. It watches and reads
   * alternately, so that either alone finds a deletion while the server refuses the other.
   */
  async #watchKey(): Promise<void> {
    const { client } = this.#queue.session;
    const call = { signal: this.#over.signal, metadata: this.#metadata };
    let header = this.#header;
    let isReadDue = false;
    for (let failures = 0; ;) {
      const watched = header && (await this.#watchFrom(header, isReadDue ? rereadMs : undefined));
      if (watched === "deleted") return;
      if (watched === "failed" || isReadDue) await backOff(client, failures++, call.signal);
      else failures = 0;
      try {
        // A restore can bring back a key that is older than this one, which only a read shows.
        const position = await this.#queue.position(this.place, call);
        if (!position.exists || position.ahead !== undefined) return;
        header = position.header;
        isReadDue = false;
        this.#refusedSince = undefined;
      } catch (error) {
        isReadDue = true;
        this.#readFailed(error);
      }
    }
  }

  #watchFrom(header: ResponseHeader, timeoutMs: number | undefined): Promise<"deleted" | "unknown" | "failed"> {
    const { client } = this.#queue.session;
    return bounded(client.clock, { signal: this.#over.signal, timeoutMs }, (bounds) =>
      waitForDeletion(client, [this.place.key], header, { signal: bounds.signal, metadata: this.#metadata }).catch(
        () => {
          if (!bounds.isTimedOut) return "failed";
          this.#refusedSince = undefined;
          return "unknown";
        },
      ),
    );
  }

  /** In an outage nothing is known to be lost, and the lease's deadline decides. */
  #readFailed(error: unknown): void {
    const now = this.#queue.session.client.clock.now();
    this.#refusedSince = isTransient(error) ? undefined : (this.#refusedSince ?? now);
    if (now - (this.#refusedSince ?? now) >= refusedMsMax) this.lose(error);
  }
}
