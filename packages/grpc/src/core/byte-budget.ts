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
    return this.resize(0, bytes);
  }

  /** Gives back what one request holds. */
  release(bytes: number): void {
    this.resize(bytes, 0);
  }

  /** Changes what one request holds. Returns false, and changes nothing, when it has no room to grow. */
  resize(fromBytes: number, toBytes: number): boolean {
    const othersBytes = this.#usedBytes - (fromBytes > this.#smallBytesMax ? fromBytes : 0);
    const countedBytes = toBytes > this.#smallBytesMax ? toBytes : 0;
    if (countedBytes > fromBytes && othersBytes >= this.#bytesMax) return false;
    this.#usedBytes = othersBytes + countedBytes;
    return true;
  }
}
