/**
 * Writes a body in HTTP/1.1's chunked encoding, with one write to the socket for each chunk. Node would write the length,
 * the data and the line's end separately and later, which costs more than the rest of a heartbeat.
 *
 * The data are encoded straight into a buffer that is used again, because fresh memory costs more than what is copied into it.
 *
 * Source: RFC 9112, 7.1.
 */

import type { Writable } from "node:stream";
import { assert } from "@etcd-ts/api";
import type { Encode } from "../../env.js";

/** The length in hexadecimal, and the end of its line. */
const headBytesMax = 10;
const lineEndBytes = 2;
const bufferBytesMin = 64 << 10;
/** A buffer for a larger message is used once. */
const keptBytesMax = 2 << 20;
const lineFeed = 0x0a;
const carriageReturn = 0x0d;

export class ChunkWriter {
  readonly #socket: Writable;
  /** The part of the buffer that the socket does not hold. */
  #free: Uint8Array = new Uint8Array(0);

  constructor(socket: Writable) {
    this.#socket = socket;
  }

  /** See `ServedBody.writeEncoded`. */
  write(sizeBytesMax: number, encode: Encode): boolean {
    const buffer = this.#bufferFor(headBytesMax + sizeBytesMax + lineEndBytes);
    const dataEnd = encode(buffer, headBytesMax);
    assert(dataEnd > headBytesMax, "an empty chunk would end the body");
    assert(dataEnd <= headBytesMax + sizeBytesMax, "the data have no more than their announced size");
    const digits = (dataEnd - headBytesMax).toString(16);
    const start = headBytesMax - lineEndBytes - digits.length;
    for (let i = 0; i < digits.length; i++) buffer[start + i] = digits.charCodeAt(i);
    endLine(buffer, headBytesMax - lineEndBytes);
    const end = endLine(buffer, dataEnd);
    const isTaken = this.#socket.write(buffer.subarray(start, end));
    // The kernel mostly takes all bytes at once. Otherwise the socket reads them later, so they must not change.
    if (buffer === this.#free && this.#socket.writableLength > 0) this.#free = buffer.subarray(end);
    return isTaken;
  }

  #bufferFor(sizeBytes: number): Uint8Array {
    if (sizeBytes > keptBytesMax) return uninitialized(sizeBytes);
    // The next message is likely to be about as large, and may be a little larger.
    if (sizeBytes > this.#free.length)
      this.#free = uninitialized(Math.max(bufferBytesMin, Math.ceil(sizeBytes * 1.25)));
    return this.#free;
  }
}

function uninitialized(sizeBytes: number): Uint8Array {
  return new Uint8Array(Buffer.allocUnsafeSlow(sizeBytes).buffer);
}

function endLine(target: Uint8Array, at: number): number {
  target[at] = carriageReturn;
  target[at + 1] = lineFeed;
  return at + lineEndBytes;
}
