/**
 * The large events that connections are sending. A connection cannot give up a response that it has begun, so each client
 * that stops reading keeps one. A watcher that catches up takes its event from here if it can, and needs no copy of its own.
 */

import { sharedEventBytesMin } from "./limits.js";
import type { WatchEvent } from "./watch-event.js";

export class SharedEvents {
  readonly #held = new Map<string, { readonly event: WatchEvent; holders: number }>();

  /** Returns the event of a row that has `rowBytes`, if it is being sent. */
  find(revision: number, sub: number, rowBytes: number): WatchEvent | undefined {
    return rowBytes < sharedEventBytesMin ? undefined : this.#held.get(nameOf({ revision, sub }))?.event;
  }

  /** Counts one more holder of the events, or one fewer. */
  count(events: readonly WatchEvent[], change: 1 | -1): void {
    for (const event of events) {
      if (event.bytes(false).length < sharedEventBytesMin) continue;
      const name = nameOf(event);
      const held = this.#held.get(name) ?? { event, holders: 0 };
      // The holders may have different events of the same row, so the one that is kept here needs a hold of its own.
      if (held.holders === 0) held.event.hold();
      held.holders += change;
      if (held.holders > 0) this.#held.set(name, held);
      else {
        this.#held.delete(name);
        held.event.release();
      }
    }
  }
}

function nameOf({ revision, sub }: Pick<WatchEvent, "revision" | "sub">): string {
  return `${revision}.${sub}`;
}
