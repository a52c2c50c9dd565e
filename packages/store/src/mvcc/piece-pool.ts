/**
 * The buffers in which large responses are collected. V8 counts each new buffer towards its next full collection, so a list
 * that allocated its pages would have the whole heap marked after every few of them.
 */

/** The size of each buffer. */
export const pieceBytes: number = 1 << 20;
/** Enough for one of Kubernetes' pages of 500 Pods. */
const keptBytesMin = 8 << 20;

export class PiecePool {
  readonly #free: Uint8Array[] = [];
  readonly #lent = new WeakSet<ArrayBufferLike>();
  readonly #freeMax: number;

  /** It keeps only as many buffers as were in use at one time, and at most `keptBytesMax`. */
  constructor(keptBytesMax: number = keptBytesMin) {
    this.#freeMax = Math.max(keptBytesMin, keptBytesMax) / pieceBytes;
  }

  /** The buffer has any content. It need not be given back. */
  take(): Uint8Array {
    const piece = this.#free.pop() ?? new Uint8Array(pieceBytes);
    this.#lent.add(piece.buffer);
    return piece;
  }

  /** Takes back the whole buffer of a view, which nobody may use afterwards. It ignores a buffer that it has not lent. */
  give({ buffer }: Uint8Array): void {
    if (this.#lent.delete(buffer) && this.#free.length < this.#freeMax) this.#free.push(new Uint8Array(buffer));
  }
}
