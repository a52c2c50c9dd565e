/**
 * How long reads take, in etcd's histograms. Gets of one key are done by the dozen in an event-loop iteration, and
 * looking at the clock twice for each would add a twentieth to its cost: so the first of those that arrived together is
 * timed, and stands for the others.
 *
 * Source: etcd server/etcdserver/v3_server.go Range, Txn, server/etcdserver/txn/range.go Range.
 */

import type { Clock } from "../env.js";
import type { Histogram } from "./histogram.js";
import type { MemberMetrics } from "./member-metrics.js";

/** `RangeStream` is measured chunk by chunk, not as a request. */
export type ReadType = "Range" | "RangeStream" | "ReadonlyTxn";

export class ReadTimes {
  readonly #clock: Clock;
  readonly #metrics: MemberMetrics;
  #requests: Histogram | undefined;
  #ranges: Histogram | undefined;
  /** Arrival of the get that was timed last. */
  #arrivedMs = -1;
  #isTimed = false;
  #beganMs = 0;
  #rangeMs = 0;
  #requestMs = 0;

  constructor(clock: Clock, metrics: MemberMetrics) {
    this.#clock = clock;
    this.#metrics = metrics;
  }

  /** A get that arrived then is about to be read. */
  beginGet(arrivedMs: number): void {
    this.#isTimed = arrivedMs !== this.#arrivedMs;
    if (!this.#isTimed) return;
    this.#arrivedMs = arrivedMs;
    this.#beganMs = this.#clock.now();
  }

  /** It has been read. Returns how long ago it arrived. */
  endGet(): number {
    if (this.#isTimed) {
      const now = this.#clock.now();
      this.#rangeMs = now - this.#beganMs;
      this.#requestMs = now - this.#arrivedMs;
    }
    this.#ranges ??= this.#metrics.rangeSeconds.with("true");
    this.#requests ??= this.#metrics.requestSeconds.with("true", "Range");
    this.#ranges.observe(this.#rangeMs / 1000);
    this.#requests.observe(this.#requestMs / 1000);
    return this.#requestMs;
  }

  /** Returns the start time of the last read that was timed. */
  get beganMs(): number {
    return this.#beganMs;
  }

  /** A read of any kind has ended. Returns how long ago it arrived. */
  ended(type: ReadType, success: boolean, arrivedMs: number, beganMs: number): number {
    const now = this.#clock.now();
    this.#beganMs = beganMs;
    if (type !== "ReadonlyTxn") this.#metrics.rangeSeconds.with(String(success)).observe((now - beganMs) / 1000);
    this.#observeRequest(type, success, now - arrivedMs);
    return now - arrivedMs;
  }

  /** A read was refused before anything was read. */
  refused(type: ReadType, arrivedMs: number): void {
    this.#observeRequest(type, false, this.#clock.now() - arrivedMs);
  }

  #observeRequest(type: ReadType, success: boolean, ms: number): void {
    if (type !== "RangeStream") this.#metrics.requestSeconds.with(String(success), type).observe(ms / 1000);
  }
}
