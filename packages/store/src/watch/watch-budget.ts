/**
 * The memory that all watch streams share for events that their clients have not read. The store has those events too, so
 * a watcher that gets no memory falls behind and loses nothing.
 *
 * An event counts once for each watcher, although watchers that get it at the same time share its bytes.
 */

import { streamBytesMin } from "./limits.js";
import { SharedEvents } from "./shared-events.js";

export class WatchBudget {
  /** The streams keep this count, and `sending`. */
  heldBytes = 0;
  readonly sending: SharedEvents = new SharedEvents();
  readonly #bytesMax: number;
  readonly #streamBytesMin: number;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#streamBytesMin = Math.min(streamBytesMin, bytesMax);
  }

  /**
   * What one stream may hold now: as much as is still free. It is never zero, so that clients that do not read cannot stop
   * the events of others.
   */
  get streamBytes(): number {
    return Math.max(this.#bytesMax - this.heldBytes, this.#streamBytesMin);
  }

  hasRoomFor(bytes: number): boolean {
    return this.heldBytes + bytes <= this.#bytesMax;
  }
}
