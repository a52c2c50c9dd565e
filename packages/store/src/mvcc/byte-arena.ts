/**
 * A growing byte buffer in which the records of a response are laid out consecutively, ready to be sent. Data that no
 * longer fits into a piece begins the next one, so that growing never copies much.
 */

import { emptyBytes } from "@etcd-ts/api";
import { copyBytes } from "../records/copy-bytes.js";
import type { Pieces } from "../records/pieces.js";
import { type PiecePool, pieceBytes } from "./piece-pool.js";

/** The first append gets only what it needs, since there is often no other. A buffer that grows gets at least this. */
const grownBytesMin = 4096;

/** A piece does not grow beyond `pieceBytes`, unless a single append needs more. */
export class ByteArena {
  readonly #pool: PiecePool | undefined;
  #bytes: Uint8Array = emptyBytes;
  #length = 0;
  /** Pieces that are full. */
  #before: Uint8Array[] = [];
  /**
   * After a response of several pieces, the list's next page is likely as large, so it starts with a whole piece and
   * copies nothing.
   */
  #firstBytes = 0;

  constructor(pool?: PiecePool) {
    this.#pool = pool;
  }

  /** Reserves `length` more bytes and returns the offset at which they begin in `target`. */
  reserve(length: number): number {
    if (this.#length + length > this.#bytes.length) this.#makeRoom(length);
    const lo = this.#length;
    this.#length += length;
    return lo;
  }

  /** The buffer behind the arena; replaced by the next `reserve` that does not fit. */
  get target(): Uint8Array {
    return this.#bytes;
  }

  /** Appends source[lo, hi). */
  append(source: Uint8Array, lo: number, hi: number): void {
    const offset = this.reserve(hi - lo);
    copyBytes(source, lo, hi, this.#bytes, offset);
  }

  /** The last `size` bytes, which were appended in one go; a view valid until the next `clear`. */
  last(size: number): Uint8Array {
    return this.#bytes.subarray(this.#length - size, this.#length);
  }

  /**
   * The bytes appended since the last `clear`. A single piece is a view that is valid until the next `clear` or
   * `append`. Several pieces belong to the caller.
   */
  view(): Pieces {
    const last = this.#bytes.subarray(0, this.#length);
    return this.#before.length === 0 ? last : [...this.#before, last];
  }

  /** Forgets the content and keeps the buffer, unless it grew beyond `keepBytesMax`. */
  clear(keepBytesMax: number): void {
    this.#length = 0;
    this.#firstBytes = this.#before.length === 0 ? 0 : pieceBytes;
    if (this.#bytes.length <= keepBytesMax && this.#before.length === 0) return;
    this.#bytes = emptyBytes;
    this.#before = [];
  }

  /** Forgets the content and gives its pieces back to the pool. No view of it may be used afterwards. */
  release(): void {
    for (const piece of [...this.#before, this.#bytes]) this.#pool?.give(piece);
    this.clear(0);
  }

  #makeRoom(length: number): void {
    const lo = this.#length;
    const needed = lo + length;
    if (lo > 0 && needed > pieceBytes) {
      this.#before.push(this.#bytes.subarray(0, lo));
      this.#bytes = this.#allocate(Math.max(length, pieceBytes));
      this.#length = 0;
      return;
    }
    const doubled = this.#bytes.length === 0 ? this.#firstBytes : Math.max(this.#bytes.length * 2, grownBytesMin);
    const grown = this.#allocate(Math.max(needed, Math.min(doubled, pieceBytes)));
    if (lo > 0) grown.set(this.#bytes.subarray(0, lo));
    this.#bytes = grown;
  }

  #allocate(sizeBytes: number): Uint8Array {
    return (sizeBytes === pieceBytes ? this.#pool?.take() : undefined) ?? new Uint8Array(sizeBytes);
  }
}
