/**
 * The most recent record chunks, kept in memory as they were encoded: a ring of large buffers that are never given back
 * to the collector. Most reads and all events find their bytes here and do not touch the backend.
 *
 * A record's *position* counts bytes since the ring was made, so an old position is recognised by comparing numbers. A
 * record never straddles two buffers. When the ring is full, the oldest buffer is overwritten whole.
 */

import { assert } from "@etcd-ts/api";

export interface RecordRingOptions {
  /** The most bytes that are kept; at least one buffer is. */
  readonly sizeBytes: number;
  /** The number of keys in the store, with which the ring grows. */
  keyCount(): number;
  /** Bytes of one buffer; larger records are not kept. Default 1 MiB. */
  readonly bufferBytes?: number;
}

/** The position of a record that the ring does not hold. */
export const notInRing = -1;

/** A hit saves one lookup in the database, however large the record is. So a key is worth only this much memory. */
const bytesPerKey = 512;
/** Enough for the events of watchers that are a little behind. */
const bytesMin = 8 << 20;

export class RecordRing {
  readonly #options: RecordRingOptions;
  readonly #bufferBytes: number;
  /** Oldest first. */
  readonly #buffers: Uint8Array[] = [];
  /** Next position to be written. */
  #head = 0;
  /** Positions below it have been overwritten. */
  #tail = 0;

  constructor(options: RecordRingOptions) {
    this.#bufferBytes = options.bufferBytes ?? 1 << 20;
    this.#options = options;
  }

  /** Reserves `length` bytes and returns their position, or `notInRing` when the record is too large to be kept. */
  reserve(length: number): number {
    const bufferBytes = this.#bufferBytes;
    if (length > bufferBytes) return notInRing;
    const used = this.#head % bufferBytes;
    if (used !== 0 && used + length > bufferBytes) this.#head += bufferBytes - used;
    const position = this.#head;
    if (position % bufferBytes === 0) this.#openBuffer();
    this.#head = position + length;
    return position;
  }

  #openBuffer(): void {
    const buffers = this.#buffers;
    const sizeBytes = Math.min(this.#options.sizeBytes, Math.max(bytesMin, bytesPerKey * this.#options.keyCount()));
    const oldest = (buffers.length + 1) * this.#bufferBytes > sizeBytes ? buffers.shift() : undefined;
    if (oldest !== undefined) this.#tail += this.#bufferBytes;
    buffers.push(oldest ?? new Uint8Array(this.#bufferBytes));
  }

  holds(position: number): boolean {
    return position >= this.#tail;
  }

  /** The buffer that holds `position`. Its bytes there change only when the ring wraps around. */
  bufferAt(position: number): Uint8Array {
    assert(position >= this.#tail && position < this.#head, "the ring holds the position");
    return this.#buffers[Math.floor((position - this.#tail) / this.#bufferBytes)] as Uint8Array;
  }

  /** Where in its buffer `position` lies. */
  offsetAt(position: number): number {
    return position % this.#bufferBytes;
  }
}
