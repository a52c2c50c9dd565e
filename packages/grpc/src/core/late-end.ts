/**
 * Stands in for a call that has ended, until its status is due. An overloaded server holds thousands of these for a second or two,
 * and whole calls would keep the garbage collector busy.
 */

import type { Http2Connection } from "./connection.js";
import type { Http2Stream, StreamSink } from "./stream.js";
import type { TimerEntry, TimerWheel } from "./timer-wheel.js";

export class LateEnd implements StreamSink, TimerEntry {
  deadlineMs = 0;
  previousTimer: TimerEntry | undefined = undefined;
  nextTimer: TimerEntry | undefined = undefined;
  readonly #owner: { readonly connection: Http2Connection; readonly timers: TimerWheel };
  readonly #stream: Http2Stream;
  readonly #block: Uint8Array;

  /** `block` has the response's headers and trailers. */
  constructor(
    owner: { readonly connection: Http2Connection; readonly timers: TimerWheel },
    stream: Http2Stream,
    block: Uint8Array,
  ) {
    this.#owner = owner;
    this.#stream = stream;
    this.#block = block;
  }

  onDeadline(): void {
    this.#owner.connection.sendHeaders(this.#stream, this.#block, true);
  }

  onData(_bytes: Uint8Array, start: number, end: number): void {
    this.#owner.connection.consume(this.#stream, end - start);
  }

  onClosed(): void {
    this.#owner.timers.cancel(this);
  }

  onHeaders(): void {}

  onWritable(): void {}
}
