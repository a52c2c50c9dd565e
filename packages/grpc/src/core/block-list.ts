/** Collects bytes in blocks of one size. Unlike a buffer that doubles, it wastes less than a block and leaves no garbage. */

export const blockBytes = 32_768;

/** Blocks that no list uses. They suffice for a request of etcd's default maximum size. */
const freeBlocks: Uint8Array[] = [];
const freeBlocksMax = 48;

export class BlockList {
  readonly #blocks: Uint8Array[] = [];
  #sizeBytes = 0;

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  append(bytes: Uint8Array, start: number, end: number): void {
    for (let at = start; at < end;) {
      const offset = this.#sizeBytes % blockBytes;
      if (offset === 0) this.#blocks.push(freeBlocks.pop() ?? new Uint8Array(blockBytes));
      const size = Math.min(end - at, blockBytes - offset);
      (this.#blocks.at(-1) as Uint8Array).set(bytes.subarray(at, at + size), offset);
      this.#sizeBytes += size;
      at += size;
    }
  }

  /** Leaves the list empty. */
  moveTo(target: Uint8Array, offset: number): void {
    let copied = 0;
    for (const block of this.#blocks.splice(0)) {
      target.set(block.subarray(0, this.#sizeBytes - copied), offset + copied);
      copied += blockBytes;
      if (freeBlocks.length < freeBlocksMax) freeBlocks.push(block);
    }
    this.#sizeBytes = 0;
  }
}
