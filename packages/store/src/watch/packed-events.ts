/**
 * Events of which only the encoded bytes are kept. A revision may have millions of events, and an object for each would
 * cost more than its bytes, as would writing them into a response one by one. They are packed as they are collected.
 * Nothing is copied: events that are adjacent in memory become one array.
 */

import type { WatchEvent } from "./watch-event.js";

export class PackedEvents {
  readonly #pieces: Uint8Array[] = [];
  /** How many events there are. */
  length = 0;
  sizeBytes = 0;

  /** The events' bytes, in order. They must not be changed. */
  get pieces(): readonly Uint8Array[] {
    return this.#pieces;
  }

  add(events: readonly WatchEvent[], withPrevious: boolean): void {
    this.length += events.length;
    visitRuns(events, { lo: 0, hi: events.length, withPrevious }, (run) => {
      this.#pieces.push(run);
      this.sizeBytes += run.length;
    });
  }
}

/** Calls back with the bytes of the events [lo, hi), once for each run of events that are adjacent in memory. */
export function visitRuns(
  events: readonly WatchEvent[],
  options: { readonly lo: number; readonly hi: number; readonly withPrevious: boolean },
  visit: (run: Uint8Array) => void,
): void {
  const { lo, hi, withPrevious } = options;
  if (lo === hi) return;
  let first = (events[lo] as WatchEvent).bytes(withPrevious);
  let end = first.byteOffset;
  for (let index = lo; index < hi; index++) {
    const bytes = (events[index] as WatchEvent).bytes(withPrevious);
    if (bytes.byteOffset !== end || bytes.buffer !== first.buffer) {
      visit(new Uint8Array(first.buffer, first.byteOffset, end - first.byteOffset));
      first = bytes;
    }
    end = bytes.byteOffset + bytes.length;
  }
  visit(new Uint8Array(first.buffer, first.byteOffset, end - first.byteOffset));
}
