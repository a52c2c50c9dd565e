/**
 * The blocks in which a stream between two members travels without TLS. Each write is one block: the complement of its length,
 * its length, the CRC-32C of all the stream's data up to its end, and the data. The numbers have 32 bits and are big-endian.
 *
 * The length stands twice, because a damaged one would make the reader wait for bytes that never come. Its complement comes
 * first, so that a reader that has missed the agreement on checksums finds no valid frame.
 */

import type { Digest, Encode } from "../env.js";

export const blockHeadBytes = 12;

export type Crc32c = Digest["crc32c"];

export class BlockWriter {
  readonly #crc32c: Crc32c;
  #crc = 0;

  constructor(crc32c: Crc32c) {
    this.#crc32c = crc32c;
  }

  /** Writes what `encode` writes as one block, and returns the offset after it. */
  encode(encode: Encode, target: Uint8Array, offset: number): number {
    const start = offset + blockHeadBytes;
    const end = encode(target, start);
    this.#crc = this.#crc32c(this.#crc, target, start, end);
    writeUint32(target, offset, ~(end - start));
    writeUint32(target, offset + 4, end - start);
    writeUint32(target, offset + 8, this.#crc);
    return end;
  }
}

/** It is above the largest frame of a Raft message together with the frames that share its write. */
const blockBytesMax = 1 << 30;

export class BlockReader {
  readonly #crc32c: Crc32c;
  readonly #onData: (piece: Uint8Array) => void;
  readonly #head = new DataView(new ArrayBuffer(blockHeadBytes));
  #headBytes = 0;
  #missingBytes = 0;
  #pieces: Uint8Array[] = [];
  #crc = 0;

  /** `onData` gets no byte of a block before all of it has been checked. */
  constructor(crc32c: Crc32c, onData: (piece: Uint8Array) => void) {
    this.#crc32c = crc32c;
    this.#onData = onData;
  }

  /** Returns false if the stream is damaged. The reader keeps the chunk, which must not change. */
  push(chunk: Uint8Array): boolean {
    const head = this.#head;
    for (let at = 0; at < chunk.length;) {
      if (this.#headBytes < blockHeadBytes) {
        while (this.#headBytes < blockHeadBytes && at < chunk.length)
          head.setUint8(this.#headBytes++, chunk[at++] ?? 0);
        if (this.#headBytes < blockHeadBytes) break;
        this.#missingBytes = head.getUint32(4);
        if (head.getInt32(0) !== ~this.#missingBytes || this.#missingBytes > blockBytesMax) return false;
      }
      const end = Math.min(chunk.length, at + this.#missingBytes);
      this.#crc = this.#crc32c(this.#crc, chunk, at, end);
      this.#pieces.push(chunk.subarray(at, end));
      this.#missingBytes -= end - at;
      at = end;
      if (this.#missingBytes > 0) break;
      if (this.#crc !== head.getUint32(8)) return false;
      const pieces = this.#pieces;
      this.#pieces = [];
      this.#headBytes = 0;
      for (const piece of pieces) this.#onData(piece);
    }
    return true;
  }

  /** A part of a block has arrived, and is held back. */
  get isWithinBlock(): boolean {
    return this.#headBytes > 0;
  }
}

function writeUint32(target: Uint8Array, at: number, value: number): void {
  target[at] = value >>> 24;
  target[at + 1] = value >>> 16;
  target[at + 2] = value >>> 8;
  target[at + 3] = value;
}
