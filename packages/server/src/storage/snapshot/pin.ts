/** The pinned state of whoever reads a whole database, released when it ends, however it ends. */

import type { PinnedDatabase } from "../../database.js";
import type { Clock, Timer } from "../../env.js";

/** The image takes too long, or the database is going away. */
export class ImageAbortedError extends Error {
  override readonly name = "ImageAbortedError";
}

/** The rate below which a receiver counts as slow. */
export const bytesPerSecondMin: number = 1024 * 1024;
/** How long a read may make no progress, milliseconds. */
export const graceMs: number = 5 * 60 * 1000;

export class Pin {
  readonly #clock: Clock;
  readonly #pinned: PinnedDatabase;
  readonly #aborted: AbortSignal;
  readonly #onAbort = (): void => this.#giveUp();
  #givenUp: (error: ImageAbortedError) => void = () => {};
  #deadline: Timer;
  #checkedAtMs: number;
  #released = false;

  constructor(clock: Clock, pinned: PinnedDatabase, aborted: AbortSignal) {
    this.#clock = clock;
    this.#pinned = pinned;
    this.#aborted = aborted;
    this.#checkedAtMs = clock.now();
    this.#deadline = clock.setTimer(graceMs, () => this.#deadlinePassed());
    aborted.addEventListener("abort", this.#onAbort);
    if (aborted.aborted) this.release();
  }

  /** From now on it may take this long, and longer while it makes progress. */
  allow(milliseconds: number): void {
    this.#deadline.cancel();
    this.#deadline = this.#clock.setTimer(milliseconds, () => this.#deadlinePassed());
  }

  /** Calls back when the read has to end before its reader wants it to. */
  onGivenUp(callback: (error: ImageAbortedError) => void): void {
    this.#givenUp = callback;
  }

  /** To be called at each step. Throws `ImageAbortedError` once nothing can be read any more. */
  check(): void {
    if (this.#released) throw this.#error();
    this.#checkedAtMs = this.#clock.now();
  }

  #deadlinePassed(): void {
    const leftMs = this.#checkedAtMs + graceMs - this.#clock.now();
    if (leftMs >= 1) this.allow(leftMs);
    else this.#giveUp();
  }

  #error(): ImageAbortedError {
    const { reason } = this.#aborted;
    return reason instanceof ImageAbortedError
      ? reason
      : new ImageAbortedError("the image of the database was given up");
  }

  #giveUp(): void {
    if (this.#released) return;
    this.release();
    this.#givenUp(this.#error());
  }

  /** Ends the read; a second time it does nothing. */
  release(): void {
    if (this.#released) return;
    this.#released = true;
    this.#deadline.cancel();
    this.#aborted.removeEventListener("abort", this.#onAbort);
    this.#pinned.release();
  }
}
