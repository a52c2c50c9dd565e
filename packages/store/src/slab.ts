/** The first slab is the full size divided by this, because little may ever be needed. Later slabs grow. */
const firstSlabShare = 64;
const slabGrowth = 4;

/**
 * Hands out byte arrays cut from larger buffers: a buffer of its own for every small proposal or event costs more
 * than its contents. A slab lives as long as any array cut from it, so the arrays should have similar lifetimes.
 */
export class SlabAllocator {
  readonly #slabBytes: number;
  #nextBytes: number;
  #slab: Uint8Array = new Uint8Array(0);
  #used = 0;

  constructor(slabBytes: number) {
    this.#slabBytes = slabBytes;
    this.#nextBytes = Math.ceil(slabBytes / firstSlabShare);
  }

  /** Returns zeroed bytes that the caller owns. */
  allocate(sizeBytes: number): Uint8Array {
    // A large array would waste the rest of a slab.
    if (sizeBytes * 4 > this.#slabBytes) return new Uint8Array(sizeBytes);
    if (this.#used + sizeBytes > this.#slab.length) {
      this.#slab = new Uint8Array(Math.max(this.#nextBytes, sizeBytes));
      this.#nextBytes = Math.min(this.#nextBytes * slabGrowth, this.#slabBytes);
      this.#used = 0;
    }
    const start = this.#used;
    this.#used = start + sizeBytes;
    return this.#slab.subarray(start, this.#used);
  }
}
