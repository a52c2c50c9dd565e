/**
 * The time by which a leader judges whether a lease has expired. Renewals that were sent in time during a stall of the event
 * loop are read only after it, so this clock stands still from the beginning of a stall until shortly after its end. It then
 * jumps to the present: a stall delays an expiry, but adds nothing to a lease's term.
 *
 * It never goes back, so a lease whose revocation was proposed is not renewed. Each stall moves it to the tick before
 * that stall, so leases expire even if the event loop stalls all the time.
 */

import type { Clock } from "../env.js";

/** A stall is this many heartbeat intervals without a tick. As many are left for the renewals after it. */
const stallTicks = 3;

export class ExpiryClock {
  readonly #clock: Pick<Clock, "now">;
  readonly #stallMs: number;
  #tickedMs: number;
  #judgedMs: number;
  #heldUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, "now">, heartbeatMs: number) {
    this.#clock = clock;
    this.#stallMs = stallTicks * heartbeatMs;
    this.#tickedMs = clock.now();
    this.#judgedMs = this.#tickedMs;
  }

  ticked(nowMs: number): void {
    if (nowMs - this.#tickedMs >= this.#stallMs) {
      this.#judgedMs = Math.max(this.#judgedMs, this.#tickedMs);
      this.#heldUntilMs = nowMs + this.#stallMs;
    }
    this.#tickedMs = nowMs;
  }

  /** `nowMs` is the monotonic clock's. */
  now(nowMs: number = this.#clock.now()): number {
    if (nowMs >= this.#heldUntilMs && nowMs - this.#tickedMs < this.#stallMs) this.#judgedMs = nowMs;
    return this.#judgedMs;
  }
}
