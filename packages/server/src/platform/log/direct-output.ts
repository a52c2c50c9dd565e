/** Writes on the calling thread, as much as the target accepts, and keeps the rest for the next poll. */

import { writeSync } from "node:fs";
import { type Batch, errorCode, lineFeed, type Output } from "./output.js";

export interface Sink {
  /** Returns how many bytes were written. Throws EAGAIN when the reader is behind. */
  write(bytes: Uint8Array): number;
  /** Removes the bytes that were written last, and returns whether that was possible. */
  takeBack?(byteCount: number): boolean;
  close?(): void;
}

export function descriptorSink(fd: number): Sink {
  return { write: (bytes) => writeSync(fd, bytes) };
}

/** Batches are joined up to this size, so that a slow disk gets few calls. */
const joinedBytesMax = 64 * 1024;

export class DirectOutput implements Output {
  readonly #sink: Sink;
  readonly #batches: Batch[] = [];
  /** How much of the first batch is written. */
  #writtenBytes = 0;
  /** A failure has left a part of a line, which the next line must not continue. */
  #isTorn = false;

  constructor(sink: Sink) {
    this.#sink = sink;
  }

  send(batch: Batch): void {
    this.#batches.push(batch);
  }

  poll(): void {
    try {
      while (this.#batches.length > 0) {
        if (this.#isTorn && this.#sink.write(Uint8Array.of(lineFeed)) === 0) return;
        this.#isTorn = false;
        const count = this.#sink.write(this.#nextBytes());
        if (count === 0) return;
        this.#advance(count);
      }
    } catch (error) {
      if (errorCode(error) !== "EAGAIN") this.#fail((error as Error).message);
    }
  }

  close(): void {
    this.#sink.close?.();
  }

  /** Passes what is not written yet to another output of the same target. */
  moveTo(other: Output): void {
    for (const { bytes, done } of this.#batches.splice(0)) {
      const before = this.#writtenBytes;
      this.#writtenBytes = 0;
      other.send({
        bytes: bytes.subarray(before),
        done: (outcome) => done({ ...outcome, writtenBytes: before + outcome.writtenBytes }),
      });
    }
  }

  #nextBytes(): Uint8Array {
    const parts: Uint8Array[] = [];
    let size = 0;
    for (const { bytes } of this.#batches) {
      const part = size === 0 ? bytes.subarray(this.#writtenBytes) : bytes;
      if (size > 0 && size + part.length > joinedBytesMax) break;
      parts.push(part);
      size += part.length;
    }
    return parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts);
  }

  #advance(count: number): void {
    this.#writtenBytes += count;
    for (let first = this.#batches[0]; first && first.bytes.length <= this.#writtenBytes; first = this.#batches[0]) {
      this.#writtenBytes -= first.bytes.length;
      this.#batches.shift();
      first.done({ writtenBytes: first.bytes.length });
    }
  }

  #fail(error: string): void {
    for (const { bytes, done } of this.#batches.splice(0)) {
      const wholeBytes = bytes.subarray(0, this.#writtenBytes).lastIndexOf(lineFeed) + 1;
      if (wholeBytes < this.#writtenBytes) this.#isTorn = !this.#sink.takeBack?.(this.#writtenBytes - wholeBytes);
      this.#writtenBytes = 0;
      done({ writtenBytes: wholeBytes, error });
    }
  }
}
