/** Memory for one block at a time. A block with one very large row gets its own, so that little is kept. */

const keptBytes = 80 << 10;

export class BlockBuffer {
  #bytes: Uint8Array | undefined;

  /** Valid until the next call; the content is undefined. */
  take(size: number): Uint8Array {
    if (size > keptBytes) return new Uint8Array(size);
    this.#bytes ??= new Uint8Array(keptBytes);
    return this.#bytes.subarray(0, size);
  }
}
