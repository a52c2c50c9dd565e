/**
 * Limits the memory that large requests hold together. Small ones are not counted and always pass, so large ones cannot
 * keep them out. The last one that passes may exceed the limit, so no request is too large by itself.
 */
export class ByteBudget {
  readonly #bytesMax: number;
  readonly #smallBytesMax: number;
  #usedBytes = 0;

  constructor({ bytesMax, smallBytesMax }: { readonly bytesMax: number; readonly smallBytesMax: number }) {
    this.#bytesMax = bytesMax;
    this.#smallBytesMax = smallBytesMax;
  }

  /** Returns false, and counts nothing, when there is no room. */
  take(bytes: number): boolean {
    if (bytes <= this.#smallBytesMax) return true;
    if (this.#usedBytes >= this.#bytesMax) return false;
    this.#usedBytes += bytes;
    return true;
  }

  /** Gives back what one request holds. */
  release(bytes: number): void {
    if (bytes > this.#smallBytesMax) this.#usedBytes -= bytes;
  }
}
