/**
 * A database on its way in, until raft hears of it. It can be given up at any moment, also while nothing comes: whoever
 * sends a newer one has given up this one, and may be another leader.
 */

/** A look at the free space is a system call, and pieces are small. */
const uncheckedBytesMax = 512 << 10;

export class Reception {
  /** The sending leader's. */
  readonly term: number;
  /** Resolves when nothing is left of it but, perhaps, a database that raft may take. */
  readonly ended: Promise<void>;
  #end: () => void = () => {};
  #reason: Error | undefined;
  /** Ends the wait for the next piece. */
  #interrupt: (reason: Error) => void = () => {};
  readonly #checkSpace: () => void;

  /** `checkSpace` throws when the disk has no room for more. */
  constructor(term: number, checkSpace: () => void) {
    this.#checkSpace = checkSpace;
    this.term = term;
    this.ended = new Promise((resolve) => {
      this.#end = resolve;
    });
  }

  giveUp(reason: Error): void {
    this.#reason ??= reason;
    this.#interrupt(this.#reason);
  }

  /** Throws the reason once it is given up. */
  check(): void {
    if (this.#reason !== undefined) throw this.#reason;
    this.#checkSpace();
  }

  end(): void {
    this.#end();
  }

  /** The pieces of the body, until it is given up; the rest is not read then. */
  async *pieces(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    const pieces = body[Symbol.asyncIterator]();
    for (let uncheckedBytes = uncheckedBytesMax; ;) {
      if (this.#reason !== undefined || uncheckedBytes >= uncheckedBytesMax) {
        this.check();
        uncheckedBytes = 0;
      }
      const next = await new Promise<IteratorResult<Uint8Array>>((resolve, reject) => {
        this.#interrupt = reject;
        pieces.next().then(resolve, reject);
      });
      if (next.done === true) return;
      uncheckedBytes += next.value.length;
      yield next.value;
    }
  }
}
