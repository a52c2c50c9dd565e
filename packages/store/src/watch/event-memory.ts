/**
 * The memory for the bytes of events. Small ones share slabs. A large one has a buffer of its own, which is used again: fresh
 * memory costs more than reading the event from the database. Buffers are not shared, so that an unread event keeps no others.
 */

import { SlabAllocator } from "../slab.js";
import { eventSlabBytes } from "./limits.js";

export interface EventMemoryLimits {
  /** From this size on, an event's buffer is used again. */
  readonly pooledBytesMin: number;
  /** Limits the buffers that wait to be used again. */
  readonly freeBytesMax: number;
}

export class EventMemory {
  readonly #limits: EventMemoryLimits;
  readonly #slab = new SlabAllocator(eventSlabBytes);
  /** By size. */
  readonly #free = new Map<number, ArrayBufferLike[]>();
  #freeBytes = 0;

  constructor(limits: EventMemoryLimits) {
    this.#limits = limits;
  }

  /** The bytes have any content. They need not be given back. */
  take(sizeBytes: number): Uint8Array {
    if (sizeBytes < this.#limits.pooledBytesMin) return this.#slab.allocate(sizeBytes);
    const bufferBytes = bufferBytesFor(sizeBytes);
    const free = this.#free.get(bufferBytes)?.pop();
    if (free !== undefined) this.#freeBytes -= bufferBytes;
    return new Uint8Array(free ?? new ArrayBuffer(bufferBytes), 0, sizeBytes);
  }

  /** Takes back what `take` has returned, once. Nobody may use it afterwards. */
  give(bytes: Uint8Array): void {
    if (bytes.length < this.#limits.pooledBytesMin) return;
    const bufferBytes = bufferBytesFor(bytes.length);
    const free = this.#free.get(bufferBytes);
    if (free === undefined) this.#free.set(bufferBytes, [bytes.buffer]);
    else free.push(bytes.buffer);
    this.#freeBytes += bufferBytes;
    // The oldest sizes go first, so that those which are no longer needed make room.
    for (const [size, buffers] of this.#free) {
      if (this.#freeBytes <= this.#limits.freeBytesMax) return;
      this.#freeBytes -= size * buffers.length;
      this.#free.delete(size);
    }
  }
}

/** There are eight sizes to each power of two, so at most an eighth is wasted. */
function bufferBytesFor(sizeBytes: number): number {
  const step = 1 << Math.max(0, 28 - Math.clz32(sizeBytes));
  return Math.ceil(sizeBytes / step) * step;
}
