/**
 * The buffers in which large responses are collected. V8 counts each new buffer towards its next full collection, so a list
 * that allocated its pages would have the whole heap marked after every few of them.
 */

/** The size of each buffer. */
export const pieceBytes: number = 1 << 20;
/** Enough for a few lists at once, with Kubernetes' pages of 500 objects. */
const freePiecesMax = 8;

export class PiecePool {
  readonly #free: Uint8Array[] = [];
  readonly #lent = new WeakSet<ArrayBufferLike>();

  /** The buffer has any content. It need not be given back. */
  take(): Uint8Array {
    const piece = this.#free.pop() ?? new Uint8Array(pieceBytes);
    this.#lent.add(piece.buffer);
    return piece;
  }

  /** Takes back the whole buffer of a view, which nobody may use afterwards. It ignores a buffer that it has not lent. */
  give({ buffer }: Uint8Array): void {
    if (this.#lent.delete(buffer) && this.#free.length < freePiecesMax) this.#free.push(new Uint8Array(buffer));
  }
}
