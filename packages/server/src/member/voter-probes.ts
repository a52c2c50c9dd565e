/** The probes of one other voter during a takeover's preparation: their round trips, and what that voter has reported. */

import type { ProgressReport } from "./takeover-rules.js";

/** At five probes a second, these cover half a minute. */
const roundTripsMax = 150;

export class VoterProbes {
  /** From its last request or response. */
  report: ProgressReport | undefined;
  reportedAtMs: number = Number.NEGATIVE_INFINITY;
  /** When its last probe arrived here. */
  heardAtMs: number = Number.NEGATIVE_INFINITY;
  /** Whether the last probe got no response; undefined before the first has ended. */
  hasFailed: boolean | undefined;
  #roundTrips: { readonly sentAtMs: number; readonly ms: number }[] = [];
  #failedAtMs = Number.NEGATIVE_INFINITY;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #isPending = false;

  get hasResponded(): boolean {
    return this.#roundTrips.length > 0;
  }

  /**
   * The shortest round trip, or 0 without one. Those since `recentMs` count only if there are no others, because the calls
   * that wait now may have been sent while the distance was greater.
   */
  distanceMs(recentMs: number): number {
    const earlier = this.#roundTrips.filter(({ sentAtMs, ms }) => sentAtMs + ms < recentMs);
    const times = (earlier.length > 0 ? earlier : this.#roundTrips).map(({ ms }) => ms);
    return times.length === 0 ? 0 : Math.min(...times);
  }

  /** See `Fellow.roundTrips`. */
  roundTrips(nowMs: number): readonly { readonly sentAtMs: number; readonly ms: number }[] {
    const answered = this.#roundTrips.filter(({ sentAtMs }) => sentAtMs >= this.#failedAtMs);
    const pending = { sentAtMs: this.#sentAtMs, ms: nowMs - this.#sentAtMs };
    return this.#isPending && pending.ms > (answered.at(-1)?.ms ?? pending.ms) ? [...answered, pending] : answered;
  }

  /** Notes the start of a probe, unless one is under way or the last began less than `intervalMs` ago. */
  begin(nowMs: number, intervalMs: number): boolean {
    if (this.#isPending || nowMs - this.#sentAtMs < intervalMs) return false;
    this.#isPending = true;
    this.#sentAtMs = nowMs;
    return true;
  }

  end(nowMs: number, { hasFailed }: { readonly hasFailed: boolean }): void {
    this.#isPending = false;
    this.hasFailed = hasFailed;
    if (hasFailed) this.#failedAtMs = nowMs;
    else this.#roundTrips.push({ sentAtMs: this.#sentAtMs, ms: nowMs - this.#sentAtMs });
    if (this.#roundTrips.length > roundTripsMax) this.#roundTrips.shift();
  }
}
