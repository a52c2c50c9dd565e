/** After so many requests, the items that none of them needed are given up. A burst thus costs no memory for ever. */
const takesPerPeriod = 32;

/**
 * Large buffers that are used again. Each new one is memory that the kernel clears, and that V8 counts: after 64 MB or
 * so of them it marks its whole heap to find those that are free.
 */
export class BufferPool<Item> {
  readonly #items: Item[] = [];
  readonly #countMax: number;
  #takes = 0;
  /** The fewest items that the pool has held in this period. */
  #unusedCount = 0;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  /** One that was given, as it was left; the caller's alone. */
  take(): Item | undefined {
    const item = this.#items.pop();
    this.#unusedCount = Math.min(this.#unusedCount, this.#items.length);
    if (++this.#takes % takesPerPeriod === 0) {
      this.#items.splice(0, this.#unusedCount);
      this.#unusedCount = Number.POSITIVE_INFINITY;
    }
    return item;
  }

  /** Nobody may use the item any more. What is too much is left to the collector. */
  give(item: Item): void {
    if (this.#items.length < this.#countMax) this.#items.push(item);
  }
}
