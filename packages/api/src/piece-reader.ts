/**
 * Reads bytes that lie in several arrays as if they were one, once and forwards. An array is let go when its last byte
 * has been passed, so that a large response takes less and less memory while it leaves.
 */

import { assert } from "./assert.js";
import { emptyBytes } from "./wire-reader.js";

export class PieceReader {
  /** Bytes passed so far. */
  position = 0;
  /** The array being read, and where in it the next byte stands. There is one, unless all has been read. */
  piece: Uint8Array;
  at = 0;
  /** Later arrays, the next one last. */
  readonly #later: Uint8Array[];

  constructor(pieces: readonly Uint8Array[]) {
    this.#later = pieces.filter((piece) => piece.length > 0).reverse();
    this.piece = this.#later.pop() ?? emptyBytes;
  }

  byte(): number {
    const { piece, at } = this;
    assert(at < piece.length, "there is another byte");
    if (at + 1 === piece.length) this.skip(1);
    else {
      this.at = at + 1;
      this.position++;
    }
    return piece[at] as number;
  }

  /** Passes `count` bytes of the array being read, which must have as many. */
  skip(count: number): void {
    this.position += count;
    this.at += count;
    if (this.at < this.piece.length) return;
    this.piece = this.#later.pop() ?? emptyBytes;
    this.at = 0;
  }

  /** A varint as an unsigned number; a bigint when it is beyond 2^53 − 1. */
  varint(): number | bigint {
    const first = this.byte();
    if (first < 0x80) return first;
    let low = first & 0x7f;
    let factor = 0x80;
    while (factor < 2 ** 49) {
      const byte = this.byte();
      low += (byte & 0x7f) * factor;
      if (byte < 0x80) return low;
      factor *= 0x80;
    }
    let high = 0n;
    for (let shift = 0n; ; shift += 7n) {
      const byte = this.byte();
      high |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    const value = BigInt.asUintN(64, (high << 49n) | BigInt(low));
    return value <= Number.MAX_SAFE_INTEGER ? Number(value) : value;
  }
}
