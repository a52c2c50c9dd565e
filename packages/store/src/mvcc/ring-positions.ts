/**
 * Stores positions in the ring of recent records in 32 bits. Positions grow without end, so only their lower bits are kept,
 * and they count only for revisions that were written within the last two periods of 512 MiB. A record before that is read
 * from the backend, even if a very large ring still holds it.
 */

import { notInRing } from "./record-ring.js";

const lowBits = 0x7fff_ffff;
const periodBytes = 2 ** 29;

/** What is stored for a record that is not in the ring. */
export const noPosition = 0;

export class RingPositions {
  #newest = 0;
  #periodEnd = periodBytes;
  /** The main revisions at which the current period and the one before it began. */
  #periodMain = 0;
  #previousPeriodMain = 0;

  /** `main` is the revision whose record lies at `position`. */
  encode(position: number, main: number): number {
    if (position === notInRing) return noPosition;
    if (position > this.#newest) this.#newest = position;
    if (position >= this.#periodEnd) {
      this.#previousPeriodMain = this.#periodMain;
      this.#periodMain = main;
      this.#periodEnd = position + periodBytes;
    }
    return (position & lowBits) + 1;
  }

  decode(stored: number, main: number): number {
    if (stored === noPosition || main <= this.#previousPeriodMain) return notInRing;
    return this.#newest - ((this.#newest - stored + 1) & lowBits);
  }
}
