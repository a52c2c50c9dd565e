/**
 * Limits the writes in flight by the time that applying them takes. Their bytes say little about that: thousands of lease grants
 * fit into a small window, and would keep every other write and linearizable read waiting for seconds.
 */

import { writes } from "./limits.js";

/** The speed of apply is averaged over about so many windows. */
const windowsAveraged = 16;

export class ApplyLimit {
  readonly #msMax: number;
  /** The writes that were applied lately, and how long that took. A new member starts without a limit. */
  readonly #recent: { bytes: number; ms: number } = { bytes: writes.windowBytesMin, ms: 0 };
  #factor = 1;

  /** `msMax` is the time that the writes in flight may take. */
  constructor(msMax: number) {
    this.#msMax = msMax;
  }

  get bytes(): number {
    const { bytes, ms } = this.#recent;
    return this.#factor * Math.max((bytes * this.#msMax) / ms, writes.expressBytesMax);
  }

  applied(bytes: number, ms: number): void {
    const recent = this.#recent;
    recent.bytes += bytes;
    // One mass delete must not make all writes look slow for long.
    recent.ms += Math.min(ms, 2 * this.#msMax);
    if (recent.ms < windowsAveraged * this.#msMax && recent.bytes < windowsAveraged * writes.windowBytesMax) return;
    recent.bytes /= 2;
    recent.ms /= 2;
  }

  /** To be called at every tick. An idle member with a backlog waits for disks or links, and needs more writes in flight. */
  tick({ isIdleWithBacklog }: { readonly isIdleWithBacklog: boolean }): void {
    if (!isIdleWithBacklog) this.#factor = Math.max(1, this.#factor / 2);
    else if (this.bytes < writes.windowBytesMax) this.#factor *= 2;
  }
}
