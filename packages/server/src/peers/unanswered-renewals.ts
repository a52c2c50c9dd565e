/** Measures how long this member's forwarded renewals have waited for the leader. Doctor and the takeover read it. */

import type { Clock } from "../env.js";
import type { RenewalWaits, RenewOutcome } from "../member/leases.js";

/** A client that has lost its leases stops renewing, so doctor would otherwise find nothing. */
const timeoutRememberedMs = 60_000;

export interface RenewalTimes {
  readonly clock: Clock;
  term(): number;
}

export class UnansweredRenewals implements RenewalWaits {
  readonly #times: RenewalTimes;
  readonly #renewals = { count: 0, sinceMs: 0 };
  readonly #batches = { count: 0, sinceMs: 0 };
  /** The last renewal that timed out, unless the leader has given a result since. */
  #timedOut: { readonly atMs: number; readonly term: number } | undefined;

  constructor(times: RenewalTimes) {
    this.#times = times;
  }

  get sinceMs(): number | undefined {
    const { clock, term } = this.#times;
    const last = this.#timedOut;
    const hasFailed = last !== undefined && last.term === term() && clock.now() - last.atMs < timeoutRememberedMs;
    return this.#renewals.count > 0 || hasFailed ? this.#renewals.sinceMs : undefined;
  }

  get batchesSinceMs(): number | undefined {
    return this.#batches.count > 0 ? this.#batches.sinceMs : undefined;
  }

  /** Counts a renewal until the returned function is called in place of `done`. */
  countRenewal(done: (result: RenewOutcome) => void): (result: RenewOutcome) => void {
    const { clock } = this.#times;
    this.#renewals.sinceMs = this.sinceMs ?? clock.now();
    this.#renewals.count++;
    const term = this.#times.term();
    return (result) => {
      this.#renewals.count--;
      if ("ttl" in result || result.refusal === "leaseNotFound") {
        this.#renewals.sinceMs = clock.now();
        this.#timedOut = undefined;
      } else if (result.refusal === "timeout") this.#timedOut = { atMs: clock.now(), term };
      done(result);
    };
  }

  /** Counts a batch until its first response has come, or it has failed. */
  async countBatch<Result>(response: Promise<Result>): Promise<Result> {
    const { clock } = this.#times;
    if (this.#batches.count++ === 0) this.#batches.sinceMs = clock.now();
    try {
      const result = await response;
      this.#batches.sinceMs = clock.now();
      return result;
    } finally {
      this.#batches.count--;
    }
  }
}
