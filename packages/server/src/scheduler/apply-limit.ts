/**
 * Limits the writes in flight by the time that applying them takes. Their bytes say little about that: thousands of lease grants
 * fit into a small window, and would keep every other write and linearizable read waiting for seconds.
 */

import { writes } from "./limits.js";

/** The speed of apply is averaged over about so many windows. */
const windowsAveraged = 16;

export interface MemberLoad {
  /** Such a member waits for disks or links, and needs more writes in flight. */
  readonly isIdleWithBacklog: boolean;
  /** See `TimeBudget.runningShare`. A surge lowers it at once on a member with a CPU limit, long before an average would show that. */
  readonly runningShare: number;
}

export class ApplyLimit {
  readonly #msMax: number;
  /** The writes that were applied lately, and the CPU time that took. A new member starts without a limit. */
  readonly #recent: { bytes: number; ms: number } = { bytes: writes.windowBytesMin, ms: 0 };
  #factor = 1;
  #runningShare = 1;

  /** `msMax` is the time that the writes in flight may take. */
  constructor(msMax: number) {
    this.#msMax = msMax;
  }

  get bytes(): number {
    const { bytes, ms } = this.#recent;
    return this.#factor * Math.max((bytes * this.#msMax * this.#runningShare) / ms, writes.expressBytesMax);
  }

  applied(bytes: number, ms: number): void {
    const recent = this.#recent;
    recent.bytes += bytes;
    // One mass delete must not make all writes look slow for long.
    recent.ms += Math.min(ms, 2 * this.#msMax) * this.#runningShare;
    if (recent.ms < windowsAveraged * this.#msMax && recent.bytes < windowsAveraged * writes.windowBytesMax) return;
    recent.bytes /= 2;
    recent.ms /= 2;
  }

  /** To be called at every tick. */
  tick({ isIdleWithBacklog, runningShare }: MemberLoad): void {
    this.#runningShare = runningShare;
    if (!isIdleWithBacklog) this.#factor = Math.max(1, this.#factor / 2);
    else if (this.bytes < writes.windowBytesMax) this.#factor *= 2;
  }
}
