/** Compares how much each writer has put into the log lately. A writer is a flow of this member, or another member. */

import type { Flow } from "./fair-queue.js";
import { writes } from "./limits.js";

/** All counts are halved at this interval. */
const halfLifeMs = 1000;
/** Further writers are not remembered, so each of their writes counts as that of a new writer. */
const writersMax = 10_000;

interface Share {
  /** Another member is never greedy here, because it limits its own flows. */
  readonly isLocal: boolean;
  bytes: number;
  wroteAtMs: number;
}

const nobody: Share = { isLocal: false, bytes: Number.POSITIVE_INFINITY, wroteAtMs: 0 };

export class WriteShares {
  readonly #shares = new Map<Flow | number, Share>();
  #largestLocalBytes = 0;
  /**
   * The two smallest shares are kept, because a new writer begins as the smallest, however greedy it is. If both outgrow a
   * third share, that writer's next write or the next halving corrects it.
   */
  #small: Share = nobody;
  #otherSmall: Share = nobody;
  #halvedAtMs = Number.NEGATIVE_INFINITY;

  /** Whether a flow of this member writes enough to fill a window, and several times as much as some other writer. */
  get hasGreedyFlow(): boolean {
    const bytes = this.#largestLocalBytes;
    const smallestBytes = Math.min(this.#small.bytes, this.#otherSmall.bytes);
    return bytes >= writes.windowBytesMin && bytes > writes.greedyFactor * smallestBytes;
  }

  /** A number stands for another member. */
  add(writer: Flow | number, bytes: number, nowMs: number): void {
    if (nowMs - this.#halvedAtMs >= halfLifeMs) this.#halve(nowMs);
    let share = this.#shares.get(writer);
    if (share === undefined) {
      share = { isLocal: typeof writer === "string", bytes: 0, wroteAtMs: nowMs };
      if (this.#shares.size < writersMax) this.#shares.set(writer, share);
    }
    share.bytes += bytes;
    share.wroteAtMs = nowMs;
    this.#compare(share);
  }

  #compare(share: Share): void {
    if (share.isLocal && share.bytes > this.#largestLocalBytes) this.#largestLocalBytes = share.bytes;
    if (share === this.#small || share === this.#otherSmall) return;
    if (share.bytes >= Math.max(this.#small.bytes, this.#otherSmall.bytes)) return;
    if (this.#small.bytes > this.#otherSmall.bytes) this.#small = share;
    else this.#otherSmall = share;
  }

  #halve(nowMs: number): void {
    this.#halvedAtMs = nowMs;
    this.#largestLocalBytes = 0;
    this.#small = nobody;
    this.#otherSmall = nobody;
    for (const [writer, share] of this.#shares) {
      share.bytes = Math.floor(share.bytes / 2);
      if (nowMs - share.wroteAtMs >= writes.sharedForMs) this.#shares.delete(writer);
      else this.#compare(share);
    }
  }
}
