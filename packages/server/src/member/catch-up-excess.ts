/**
 * A follower that catches up applies writes faster than it compacts, so its data can exceed the quota for a moment although
 * no other member's did. The NOSPACE alarm would stop the writes of all, so it waits for the compactions to be committed.
 */

export interface ExcessPorts {
  readonly clock: { now(): number };
  durableIndex(): number;
}

/** Compactions may be held back, or follow each other without end. */
const excessMsMax = 60_000;
/** After so long without a write above the quota, the next one begins a new excess. */
const pauseMs = 10_000;

export class CatchUpExcess {
  readonly #ports: ExcessPorts;
  /** A commit beyond this index has all the deletions of the compactions so far. */
  #compactingIndex = -1;
  #beganMs = 0;
  #seenMs = Number.NEGATIVE_INFINITY;

  constructor(ports: ExcessPorts) {
    this.#ports = ports;
  }

  /** Call this for each entry that is applied while a compaction is pending. */
  compacting(index: number): void {
    this.#compactingIndex = index;
  }

  /** Another member's write has exceeded the quota. True if compactions may still make room for it. */
  mayPass(): boolean {
    const { clock, durableIndex } = this.#ports;
    const nowMs = clock.now();
    if (nowMs - this.#seenMs > pauseMs) this.#beganMs = nowMs;
    this.#seenMs = nowMs;
    return durableIndex() <= this.#compactingIndex && nowMs - this.#beganMs < excessMsMax;
  }
}
