/**
 * The memory that all watch streams share for events that their clients have not read. The store has those events too, so
 * a watcher that gets no memory falls behind and loses nothing, unless a compaction overtakes it.
 *
 * Watchers that get an event at the same time share its bytes. A large event therefore counts once. A small one counts for
 * each watcher, which saves a lookup.
 */

import { sharedEventBytesMin, streamBytesMin } from "./limits.js";
import { PackedEvents } from "./packed-events.js";
import { SharedEvents } from "./shared-events.js";
import type { WatchEvent } from "./watch-event.js";

/** The events of one watcher, and their size in the form that it wants. */
interface HeldEvents {
  readonly events: readonly WatchEvent[] | PackedEvents;
  readonly bytes: number;
}

export class WatchBudget {
  readonly sending: SharedEvents = new SharedEvents();
  readonly #bytesMax: number;
  readonly #streamBytesMin: number;
  readonly #holders = new Map<Uint8Array, number>();
  #heldBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#streamBytesMin = Math.min(streamBytesMin, bytesMax);
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /**
   * What one stream may hold now: as much as is still free. It is never zero, so that clients that do not read cannot stop
   * the events of others.
   */
  get streamBytes(): number {
    return Math.max(this.#bytesMax - this.#heldBytes, this.#streamBytesMin);
  }

  hasRoomFor(bytes: number): boolean {
    return this.#heldBytes + bytes <= this.#bytesMax;
  }

  /** Counts one more holder of the events, or one fewer. */
  count({ prevKv }: { readonly prevKv: boolean }, { events, bytes }: HeldEvents, change: 1 | -1): void {
    this.#heldBytes += change * bytes;
    if (bytes < sharedEventBytesMin || events instanceof PackedEvents) return;
    for (const event of events) {
      const encoded = event.bytes(prevKv);
      if (encoded.length < sharedEventBytesMin) continue;
      const before = this.#holders.get(encoded) ?? 0;
      const after = before + change;
      if (after === 0) this.#holders.delete(encoded);
      else this.#holders.set(encoded, after);
      if (before > 0 && after > 0) this.#heldBytes -= change * encoded.length;
    }
  }
}
