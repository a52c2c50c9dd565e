/**
 * Owns the time of an event-loop iteration. Reading, apply, the scheduler's queues and sending take shares of it.
 * docs/internals/scheduling.md has the rules and their reasons.
 */

import { assert } from "./assert.js";

export type Share = "reading" | "apply" | "queues" | "sending";

/** Each share gets `msMin` of an otherwise idle iteration, and never more than `percent` of the cap. */
export const shares: Readonly<Record<Share, { readonly msMin: number; readonly percent: number }>> = {
  reading: { msMin: 20, percent: 20 },
  apply: { msMin: 10, percent: 30 },
  queues: { msMin: 2, percent: 40 },
  sending: { msMin: 4, percent: 10 },
};
const names = Object.keys(shares) as Share[];
/** One garbage collection can take this long, so a lower cap would only cost throughput. */
const capMsMin = 20;
/** A thread that seldom runs may go lower, because each hop of a write would otherwise wait for several periods of its CPU limit. */
const shortCapMsMin = 5;
/** An election timeout lasts at least this many times the cap, unless the cap is at its minimum. */
const iterationsPerElectionMin = 10;

assert(names.reduce((sum, name) => sum + shares[name].percent, 0) === 100, "the shares add up to the cap");
assert(shortCapMsMin * shares.queues.percent >= 100 * shares.queues.msMin, "one slice fits into the queues' share");

export interface BudgetClock {
  now(): number;
  /** Runs `callback` at the end of the iteration. */
  defer(callback: () => void): void;
}

export interface BudgetSettings {
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
}

export class TimeBudget {
  /** The share of its busy time in which the thread has lately had a core. The platform sets it, if it can tell. */
  runningShare = (): number => 1;
  /** While this is set, only Raft and sending get their turn, so that iterations are short. See sockets/accept-priority.ts. */
  isAccepting = false;
  readonly #clock: BudgetClock;
  /** Since the end of the last measured iteration. A calm loop is not measured, since that takes a callback. */
  readonly #usedMs: Record<Share, number> = { reading: 0, apply: 0, queues: 0, sending: 0 };
  /** The cap of a thread that has a core whenever it wants one. */
  #fullCapMs = 100;
  #capMs = 100;
  #measuredFromMs: number | undefined;
  /** The length of the last iteration, without what the shares took beyond their minimums. */
  #loadMs = 0;

  constructor(clock: BudgetClock) {
    this.#clock = clock;
  }

  configure({ heartbeatMs, electionTimeoutMs }: BudgetSettings): void {
    this.#fullCapMs = Math.max(capMsMin, Math.min(heartbeatMs, electionTimeoutMs / iterationsPerElectionMin));
    this.#capMs = this.#fullCapMs;
  }

  /** What all shares together may take of an iteration. */
  get capMs(): number {
    return this.#capMs;
  }

  /** The share's part of the cap. A lack of CPU time does not lower that of apply, because all writes and most reads wait for it. */
  maxMs(share: Share): number {
    return ((share === "apply" ? this.#fullCapMs : this.#capMs) * shares[share].percent) / 100;
  }

  /** What the share has left of this iteration. */
  leftMs(share: Share): number {
    const wantedMs = Math.max(shares[share].msMin, this.#loadMs / 2);
    return Math.min(wantedMs, this.maxMs(share)) - this.#usedMs[share];
  }

  /** The same for work that begins now. It gets the minimum in any case, because several members may share the loop. */
  turnMs(share: Share): number {
    return this.isAccepting ? 0 : Math.max(this.#minMs(share), this.leftMs(share));
  }

  charge(share: Share, ms: number): void {
    this.#usedMs[share] += ms;
    if (this.#usedMs[share] >= this.#minMs(share)) this.measure();
  }

  /** Measures the rest of this iteration. Work that is deferred after this call finds its share renewed. */
  measure(): void {
    if (this.#measuredFromMs !== undefined) return;
    this.#measuredFromMs = this.#clock.now();
    this.#clock.defer(this.#endIteration);
  }

  #minMs(share: Share): number {
    return Math.min(shares[share].msMin, this.maxMs(share));
  }

  readonly #endIteration = (): void => {
    // The event loop does not idle while a callback is deferred, so all of this time was work.
    let loadMs = this.#clock.now() - (this.#measuredFromMs ?? 0);
    let isBusy = false;
    for (const share of names) {
      const extraMs = this.#usedMs[share] - this.#minMs(share);
      isBusy ||= extraMs >= 0;
      loadMs -= Math.max(0, extraMs);
      this.#usedMs[share] = 0;
    }
    this.#loadMs = loadMs;
    // Under a CPU limit, a share would otherwise last until the thread is throttled, and each would cost a whole period.
    this.#capMs = Math.max(shortCapMsMin, this.#fullCapMs * this.runningShare());
    this.#measuredFromMs = undefined;
    if (isBusy) this.measure();
  };
}
