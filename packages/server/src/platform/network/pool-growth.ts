/** Decides how many connections a group may have. It grows only while a further connection shortens the wait. */

import { poolLimits } from "./pool-parts.js";

export interface TimedResponse {
  readonly atMs: number;
  readonly tookMs: number;
  /** For how much of that time the event loop was idle. */
  readonly idleMs: number;
}

export class PoolGrowth {
  /** How many more connections the responses have justified. */
  #credit = 0;
  #fastestMs = Number.POSITIVE_INFINITY;
  /** When no request waited, or the fastest response was forgotten, whichever was later. */
  #backlogSinceMs = 0;

  get connectionsMax(): number {
    return this.#credit >= 1 ? poolLimits.connections : poolLimits.initialConnections;
  }

  backlogBegan(nowMs: number): void {
    this.#backlogSinceMs = nowMs;
  }

  /** A connection is being opened beside `count` others. */
  spendCredit(count: number): void {
    if (count >= poolLimits.initialConnections) this.#credit--;
  }

  dropCredit(): void {
    this.#credit = 0;
  }

  /**
   * While responses take less than twice as long as the fastest, their time is mostly the round trip, and another
   * connection adds throughput. When they take longer, the requests queue up at one end, and it would only add a handshake.
   */
  earnCredit(
    { atMs, tookMs, idleMs }: TimedResponse,
    group: { readonly count: number; readonly hasBacklog: boolean },
  ): void {
    if (group.hasBacklog && atMs - this.#backlogSinceMs > poolLimits.backlogMsPerConnection * group.count) {
      this.#backlogSinceMs = atMs;
      this.#fastestMs = tookMs;
    }
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    const earned = idleMs >= poolLimits.idleShareMin * tookMs ? 1 : 1 / poolLimits.busyResponses;
    if (tookMs <= 2 * this.#fastestMs) this.#credit = Math.min(this.#credit + earned, poolLimits.handshakes);
  }
}
