/**
 * Reads all rows of the database in the background, so that damage in rows that are never read is found while the other
 * members still have good copies. The database checks what is read and reports damage itself.
 *
 * A step checks a small chunk of the live database off the event loop, so no read transaction stays open. A start does not
 * read the values, so the first pass begins soon after it.
 */

import type { ScrubPosition } from "../database.js";
import type { Clock, Timer } from "../env.js";
import { backgroundPauseMs } from "../scheduler/background-pause.js";
import type { LiveDatabase } from "../storage/backend/live-database.js";

export interface ScrubberPorts {
  readonly clock: Clock;
  /** The number of bytes that were read, and the Unix time in seconds when a pass last ended without a finding. */
  readonly counts: { bytes: number; lastCompletedSeconds: number };
  /** The pause from the end of one pass to the beginning of the next. */
  readonly intervalMs: number;
  /** The live database, which may be another one at each step. */
  database(): Pick<LiveDatabase, "scrub">;
}

/** The pause after a step is in proportion to its bytes, so that at most 6.6 MB are read in a second. */
const stepBytes = 512 * 1024;
const pause = { ms: 20, perBytes: 128 * 1024 };
const firstPassDelayMs = 60_000;
/** About 24 days; a longer timer would fire at once. */
const timerMsMax = 2 ** 31 - 1;

export class Scrubber {
  readonly #ports: ScrubberPorts;
  #timer: Timer | undefined;
  #isStopped = false;
  #position: ScrubPosition | undefined;
  #stepBeganMs = 0;

  constructor(ports: ScrubberPorts) {
    this.#ports = ports;
  }

  start(): void {
    if (this.#ports.intervalMs > 0) this.#after(Math.min(this.#ports.intervalMs, firstPassDelayMs));
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #awaitNextPass(): void {
    this.#position = undefined;
    this.#after(Math.min(this.#ports.intervalMs, timerMsMax));
  }

  #after(delayMs: number): void {
    if (!this.#isStopped) this.#timer = this.#ports.clock.setTimer(delayMs, () => this.#step());
  }

  #step(): void {
    this.#stepBeganMs = this.#ports.clock.now();
    const scrubbing = this.#ports.database().scrub(this.#position, stepBytes);
    // A database in memory has no checksums.
    if (scrubbing === undefined) return this.#awaitNextPass();
    scrubbing.then(
      ({ next, bytes }) => {
        this.#position = next;
        this.#stepEnded(bytes, { isLast: next === undefined });
      },
      // The database has reported damage itself, and a failed disk stops the member at its next commit.
      () => this.#awaitNextPass(),
    );
  }

  #stepEnded(bytes: number, { isLast }: { readonly isLast: boolean }): void {
    const { clock, counts } = this.#ports;
    counts.bytes += bytes;
    const yieldedMs = backgroundPauseMs("step", clock.now() - this.#stepBeganMs);
    // A row that is larger than a step takes the time of several.
    if (!isLast) return this.#after(Math.max(yieldedMs, pause.ms * Math.max(1, bytes / pause.perBytes)));
    counts.lastCompletedSeconds = Math.floor(clock.wallTime() / 1000);
    this.#awaitNextPass();
  }
}
