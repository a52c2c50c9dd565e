/**
 * Reads all rows of the database in the background, so that damage in rows that are never read is found while the other
 * members still have good copies. The database checks what is read and reports damage itself.
 *  A step checks a small chunk of the live database, so no read transaction stays open. Data format 2 does that off the
 *  event loop; data format 1 is scanned here. A start does not read the values, so the first pass begins soon after it.
 */

import { compareBytes, emptyBytes } from "@etcd-ts/api";
import { type Database, type ScrubPosition, type ScrubStep, tableNames } from "../database.js";
import type { Clock, Timer } from "../env.js";
import { backgroundPauseMs } from "../scheduler/background-pause.js";
import { isDamage } from "../storage/checksums/damage.js";

export interface ScrubberPorts {
  readonly clock: Clock;
  /** The number of bytes that were read, and the Unix time in seconds when a pass last ended without a finding. */
  readonly counts: { bytes: number; lastCompletedSeconds: number };
  /** The pause from the end of one pass to the beginning of the next. */
  readonly intervalMs: number;
  /** The live database, which may be another one at each step. */
  database(): Pick<Database, "scan"> & {
    scrub?(from: ScrubPosition | undefined, bytesMax: number): Promise<ScrubStep> | undefined;
  };
}

/** At most 6.6 MB or 12,500 rows a second. */
const stepBytesMax = 128 * 1024;
const stepRowsMax = 250;
const pauseMs = 20;
/** A step off the event loop is larger and is followed by a longer pause. */
const offLoopStepBytes = 4 * stepBytesMax;
const firstPassDelayMs = 60_000;
/** About 24 days; a longer timer would fire at once. */
const timerMsMax = 2 ** 31 - 1;

export class Scrubber {
  readonly #ports: ScrubberPorts;
  #timer: Timer | undefined;
  #isStopped = false;
  #position: ScrubPosition | undefined;
  #stepBeganMs = 0;
  #table = 0;
  /** The last key that was read in the table. */
  #last: Uint8Array = emptyBytes;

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
    this.#table = 0;
    this.#last = emptyBytes;
    this.#after(Math.min(this.#ports.intervalMs, timerMsMax));
  }

  #after(delayMs: number): void {
    if (!this.#isStopped) this.#timer = this.#ports.clock.setTimer(delayMs, () => this.#step());
  }

  #step(): void {
    this.#stepBeganMs = this.#ports.clock.now();
    const scrubbing = this.#ports.database().scrub?.(this.#position, offLoopStepBytes);
    if (scrubbing === undefined) return this.#scanStep();
    scrubbing.then(
      ({ next, bytes }) => {
        this.#position = next;
        this.#stepEnded(bytes, { isLast: next === undefined });
      },
      // The database has reported damage itself, and a failed disk stops the member at its next commit.
      () => this.#awaitNextPass(),
    );
  }

  #scanStep(): void {
    let bytes: number;
    try {
      bytes = this.#readChunk();
    } catch (error) {
      if (!isDamage(error)) throw error;
      return this.#awaitNextPass();
    }
    this.#stepEnded(bytes, { isLast: this.#table >= tableNames.length });
  }

  #stepEnded(bytes: number, { isLast }: { readonly isLast: boolean }): void {
    const { clock, counts } = this.#ports;
    counts.bytes += bytes;
    const yieldedMs = backgroundPauseMs("step", clock.now() - this.#stepBeganMs);
    // A row that is larger than a step takes the time of several.
    if (!isLast) return this.#after(Math.max(yieldedMs, pauseMs * Math.max(1, bytes / stepBytesMax)));
    counts.lastCompletedSeconds = Math.floor(clock.wallTime() / 1000);
    this.#awaitNextPass();
  }

  /** Returns the bytes that were read. */
  #readChunk(): number {
    const from = this.#last;
    let rows = 0;
    let bytes = 0;
    this.#last = emptyBytes;
    this.#ports.database().scan(this.#table, from, undefined, (key, value) => {
      if (rows === 0 && compareBytes(key, from) === 0) return true;
      bytes += key.length + value.length;
      if (++rows < stepRowsMax && bytes < stepBytesMax) return true;
      this.#last = key.slice();
      return false;
    });
    if (this.#last.length === 0) this.#table++;
    return bytes;
  }
}
