/** Varints and bytes, as the pieces of an index checkpoint hold them. */

import { assert, emptyBytes, latin1FromBytes, writeBigInt, writeLatin1, writeNumber } from "@etcd-ts/api";

const varintBytesMax = 10;

export class PieceWriter {
  #bytes: Uint8Array = emptyBytes;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  number(value: number): void {
    this.#reserve(varintBytesMax);
    this.#length = writeNumber(this.#bytes, this.#length, value);
  }

  lease(id: bigint): void {
    this.#reserve(varintBytesMax);
    this.#length = writeBigInt(this.#bytes, this.#length, id);
  }

  key(key: string): void {
    this.number(key.length);
    this.#reserve(key.length);
    this.#length = writeLatin1(this.#bytes, this.#length, key);
  }

  bytes(bytes: Uint8Array): void {
    this.number(bytes.length);
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  /** Removes the first `length` bytes and hands them to the caller. */
  take(length: number = this.#length): Uint8Array {
    const taken = this.#bytes.subarray(0, length);
    this.#bytes = this.#bytes.slice(length, this.#length);
    this.#length -= length;
    return taken;
  }

  #reserve(size: number): void {
    if (this.#length + size <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(4096, (this.#length + size) * 2));
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}

/** Throws when a value does not end within the piece. */
export class PieceReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  number(): number {
    let value = 0;
    for (let factor = 1; ; factor *= 0x80) {
      const byte = this.#byte();
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  }

  lease(): bigint {
    let value = 0n;
    for (let shift = 0n; ; shift += 7n) {
      const byte = this.#byte();
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt.asIntN(64, value);
    }
  }

  key(): string {
    const start = this.#skip(this.number());
    return latin1FromBytes(this.#bytes, start, this.#at);
  }

  /** A copy. */
  bytes(): Uint8Array {
    const start = this.#skip(this.number());
    return new Uint8Array(this.#bytes.subarray(start, this.#at));
  }

  #byte(): number {
    return this.#bytes[this.#skip(1)] as number;
  }

  #skip(length: number): number {
    const start = this.#at;
    this.#at += length;
    assert(this.#at <= this.#bytes.length, "a value ends within its piece");
    return start;
  }
}
