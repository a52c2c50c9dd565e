/** Whether a follower may be applying entries long after its cluster has committed them. No message tells it, so it goes by its own signs. */

import { Backlog } from "../consensus/backlog.js";

export interface FollowerFacts {
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
  readonly committedIndex: number;
  readonly appliedIndex: number;
}

/** Times are exact to about a second, so a shorter delay does not count. */
const delayMsMax = 2000;
/** The time for the leader to send what the member has missed. A member that has missed more gets a snapshot. */
const catchUpMs = 2500;

export class CatchingUp {
  readonly #unapplied = new Backlog();
  #tickedAt = Number.NEGATIVE_INFINITY;
  #until = 0;

  /** Call this at each tick, with the monotonic time. */
  sample({ hasLeader, isLeader, committedIndex, appliedIndex }: FollowerFacts, nowMs: number): boolean {
    const applyLagMs = this.#unapplied.sample({ last: committedIndex, finished: appliedIndex }, nowMs);
    // A process that has just started, or was suspended, has had no ticks.
    if (!hasLeader || Math.max(applyLagMs, nowMs - this.#tickedAt) > delayMsMax) this.#until = nowMs + catchUpMs;
    this.#tickedAt = nowMs;
    return !isLeader && nowMs < this.#until;
  }
}
