/**
 * Reads a file through one buffer, with calls that block. The pages of a database that Go etcd has used for long lie in
 * any order, so it reads ahead only as far as the last read was of use.
 */

/** Fills `target` from `offset` on, and returns how many bytes that were: fewer at the end of the file. */
export type ReadNow = (offset: number, target: Uint8Array) => number;

const aheadBytes = { min: 8 << 10, max: 256 << 10 };

export class ReadWindow {
  readonly #readNow: ReadNow;
  #buffer = new Uint8Array(0);
  /** The part of the file that the buffer has. */
  #start = 0;
  #end = 0;
  #usedBytes = 0;

  constructor(readNow: ReadNow) {
    this.#readNow = readNow;
  }

  /** A view that is valid until the next call. It is shorter at the end of the file. */
  read(offset: number, length: number): Uint8Array {
    if (offset < this.#start || offset + length > this.#end) this.#move(offset, length);
    this.#usedBytes += length;
    return this.#buffer.subarray(offset - this.#start, Math.min(offset + length, this.#end) - this.#start);
  }

  #move(offset: number, length: number): void {
    const size = Math.max(length, aheadBytes.min, Math.min(aheadBytes.max, 2 * this.#usedBytes));
    if (size > this.#buffer.length) this.#buffer = new Uint8Array(Math.max(size, aheadBytes.max));
    // If the read fails, the buffer has nothing.
    this.#start = this.#end = offset;
    this.#usedBytes = 0;
    this.#end += this.#readNow(offset, this.#buffer.subarray(0, size));
  }
}
