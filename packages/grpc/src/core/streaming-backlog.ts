/**
 * Backpressure for all streaming responses of a connection together. Each stream has a high-water mark of its own, but
 * one event of a megabyte on a thousand streams is a gigabyte. So streams queue with their large messages while the
 * backlog is above an allowance. Complete responses do not count: an event never waits for a large range to leave.
 */
import type { Http2Stream } from "./stream.js";

/** A message up to this size always passes on a stream without a backlog: the stream itself takes as much memory. */
export const smallMessageBytes = 4096;

export class StreamingBacklog {
  /** Unsent bytes of the streams that have not ended. The scheduler keeps the count. */
  sizeBytes = 0;
  readonly #allowanceMin: number;
  readonly #allowanceMax: number;
  #allowance: number;
  readonly #waiting: Set<Http2Stream> = new Set();
  #hasAdvanced = false;

  /** `capBytes` is the connection's backlog at which streams are reset. */
  constructor(capBytes: number) {
    this.#allowanceMin = capBytes / 16;
    this.#allowanceMax = capBytes / 2;
    this.#allowance = this.#allowanceMin;
  }

  /** False when the stream has to wait; `wake` then calls its `onWritable`. */
  admits(stream: Http2Stream, sizeBytes: number): boolean {
    if (this.sizeBytes < this.#allowance || (sizeBytes <= smallMessageBytes && stream.unsentBytes === 0)) return true;
    if (this.#waiting.size === 0) this.#hasAdvanced = true;
    this.#waiting.add(stream);
    return false;
  }

  forget(stream: Http2Stream): void {
    this.#waiting.delete(stream);
  }

  /** Lets streams send, oldest first, while the backlog is below the allowance. */
  wake(): void {
    if (this.#waiting.size === 0) return;
    for (const stream of this.#waiting) {
      if (this.sizeBytes >= this.#allowance) return;
      this.#waiting.delete(stream);
      this.#hasAdvanced = true;
      // A stream above its own high-water mark is woken when it falls below it.
      if (!stream.choked) stream.sink.onWritable();
    }
  }

  /**
   * To be called every few seconds. If the queue has not moved, the backlog belongs to streams that the client does not
   * read, perhaps because it waits for one in the queue, so the allowance doubles. Returns whether it was stuck.
   */
  review(): boolean {
    const isStuck = this.#waiting.size > 0 && !this.#hasAdvanced;
    this.#hasAdvanced = false;
    if (isStuck) this.#allowance = Math.min(2 * this.#allowance, this.#allowanceMax);
    else if (this.#waiting.size === 0 && this.sizeBytes < this.#allowanceMin) this.#allowance = this.#allowanceMin;
    return isStuck;
  }
}
