/**
 * The watchers that were current a moment ago, and have fallen behind a large revision or a full stream. etcd has
 * queued such events in memory by then, so a compaction does not cancel its watchers. Here they read the rows, whose
 * deletion waits for them. The wait counts from when a watcher fell behind, so one that has long been stalled delays nothing.
 */

import type { Watcher } from "./watcher.js";

export interface CatchUpTime {
  /** Monotonic milliseconds. */
  now(): number;
  readonly waitMsMax: number;
}

export class RecentWatchers {
  readonly #time: CatchUpTime;
  /** When the wait for each ends. */
  readonly #deadlinesMs = new Map<Watcher, number>();

  constructor(time: CatchUpTime) {
    this.#time = time;
  }

  get isEmpty(): boolean {
    return this.#deadlinesMs.size === 0;
  }

  add(watcher: Watcher): void {
    this.#deadlinesMs.set(watcher, this.#time.now() + this.#time.waitMsMax);
  }

  has(watcher: Watcher): boolean {
    return this.#deadlinesMs.has(watcher);
  }

  delete(watcher: Watcher): void {
    this.#deadlinesMs.delete(watcher);
  }

  /** Whether one of them goes on from a revision in [lo, hi]. It forgets those whose time is over. */
  hasAnyBetween(lo: number, hi: number): boolean {
    const nowMs = this.#time.now();
    for (const [watcher, deadlineMs] of this.#deadlinesMs) {
      if (deadlineMs <= nowMs) this.#deadlinesMs.delete(watcher);
      else if (watcher.minRevision >= lo && watcher.minRevision <= hi) return true;
    }
    return false;
  }
}
