/**
 * The receiving end of a stream between members: a GET with an endless response, over a connection of its own.
 *
 * The response is read here and not by Node's HTTP client, which passes each piece through a stream of its own: for the
 * few bytes of a heartbeat or an acknowledgement that costs more than all that raft does with them. Nor do the bytes
 * pass through the socket's own stream: they are read into a slab, one read behind the other, and log entries are views of it.
 * A slab lives as long as any of its entries, which the log drops in order.
 *
 * Source: RFC 9112, 6 and 7.1.
 */

import type { PeerStream } from "../../env.js";
import { asOwnIteration } from "../clock.js";
import { type Dialled, type DialOptions, dialPeer, type Place } from "./peer-dialer.js";
import { HeadReader, type ResponseHead } from "./response-head.js";

/** A connection, and who gets the bytes that come over it. They are the receiver's. */
export interface PeerConnection extends Dialled {
  onData: (bytes: Uint8Array) => void;
}

/** Most connections are refused, or carry only small messages. */
const firstSlabBytes = 64 * 1024;
const slabBytes = 1 << 20;
const copiedBytesMax = 1024;
const readBytesMin = 16 * 1024;
const keepAliveMs = 30_000;
/** Hexadecimal digits of a piece's length: no length has more than 2^48. */
const lengthDigitsMax = 12;

const lineFeed = 0x0a;
const carriageReturn = 0x0d;
const semicolon = 0x3b;

export function connectTo(place: Place, options: DialOptions): PeerConnection {
  let free = newSlab(firstSlabBytes);
  const onread = {
    buffer: () => free,
    callback(length: number, buffer: Uint8Array): boolean {
      // A small message is copied, so that it neither uses up the slab nor keeps it alive.
      const isCopied = length <= copiedBytesMax;
      const bytes = isCopied ? buffer.slice(0, length) : buffer.subarray(0, length);
      if (!isCopied) free = buffer.length - length >= readBytesMin ? buffer.subarray(length) : newSlab(slabBytes);
      // Behind a full buffer more is read at once.
      if (length === buffer.length) connection.onData(bytes);
      else asOwnIteration(connection.onData, bytes);
      return true;
    },
  };
  const connection: PeerConnection = { ...dialPeer(place, options, { keepAliveMs, onread }), onData() {} };
  return connection;
}

/** It is not cleared, so the part that no read reaches takes no memory. */
function newSlab(sizeBytes: number): Uint8Array {
  return new Uint8Array(Buffer.allocUnsafeSlow(sizeBytes).buffer);
}

/** Sends the request and resolves when the head of its response is here. Whoever gives up destroys the socket. */
export function openStream(
  connection: PeerConnection,
  url: URL,
  headers: Readonly<Record<string, string>>,
): Promise<PeerStream> {
  const { socket } = connection;
  const send = (): void => {
    const lines = Object.entries({ host: url.host, ...headers, connection: "close" }).map(([name, value]) => {
      if (/[\r\n]/.test(value)) throw new Error(`the header ${name} has more than one line`);
      return `${name}: ${value}\r\n`;
    });
    socket.write(`GET ${url.pathname}${url.search} HTTP/1.1\r\n${lines.join("")}\r\n`, "latin1");
  };
  return new Promise((resolve, reject) => {
    const reader = new HeadReader();
    const fail = (error: unknown): void => {
      reject(error);
      socket.destroy();
    };
    const closed = (): void => fail(new Error("the connection was closed before a response"));
    connection.ready.then(send).catch(fail);
    connection.onData = (chunk) => {
      try {
        const read = reader.push(Buffer.from(chunk));
        if (read === undefined) return;
        socket.off("close", closed);
        resolve(streamOf(connection, read.head, read.rest));
      } catch (error) {
        fail(error);
      }
    };
    socket.resume();
    // The listener stays, so that a reset after the response is not an unhandled error.
    socket.on("error", fail);
    socket.on("close", closed);
  });
}

function streamOf(
  connection: PeerConnection,
  { status, headers, framing }: ResponseHead,
  first: Uint8Array,
): PeerStream {
  const { socket } = connection;
  let isClosed = false;
  const close = (): void => {
    isClosed = true;
    socket.destroy();
  };
  const early = [first];
  // Over TLS some bytes of what was decrypted already still come after this.
  socket.pause();
  connection.onData = (bytes) => void early.push(bytes);
  return {
    status,
    headers,
    start(onData, onEnd) {
      const isChunked = framing === "chunked";
      // Whoever closes the stream hears nothing more of it, though more has come.
      const take = (piece: Uint8Array): void => {
        if (!isClosed) onData(piece);
      };
      const body = isChunked ? new ChunkedBody(take) : undefined;
      let hasEnded = false;
      const end = (error: Error | undefined): void => {
        if (hasEnded) return;
        hasEnded = true;
        close();
        onEnd(error);
      };
      const broke = (): void => end(socket.errored ?? (isChunked ? new Error("the stream broke off") : undefined));
      const push = (chunk: Uint8Array): void => {
        if (body === undefined) return take(chunk);
        const fault = body.push(chunk);
        if (fault !== undefined || body.hasEnded) end(fault);
      };
      connection.onData = push;
      socket.on("error", end);
      socket.on("close", broke);
      for (const bytes of early.splice(0)) push(bytes);
      if (socket.destroyed) broke();
      socket.resume();
    },
    close,
  };
}

/** Takes the pieces of a chunked body out of their encoding. Their views are the caller's. */
export class ChunkedBody {
  readonly #onData: (piece: Uint8Array) => void;
  /** Bytes of the piece under way that are still to come. */
  #left = 0;
  /** Of the line that tells the next piece's length, or ends the last piece. */
  #length = 0;
  #digits = 0;
  #isExtension = false;
  /** The last piece has come: it is empty. */
  hasEnded = false;

  constructor(onData: (piece: Uint8Array) => void) {
    this.#onData = onData;
  }

  /** Returns what is wrong with the encoding. */
  push(bytes: Uint8Array): Error | undefined {
    let at = 0;
    while (at < bytes.length && !this.hasEnded) {
      if (this.#left > 0) {
        const end = Math.min(at + this.#left, bytes.length);
        this.#left -= end - at;
        this.#onData(at === 0 && end === bytes.length ? bytes : bytes.subarray(at, end));
        at = end;
        continue;
      }
      at = this.#takeOfLine(bytes, at);
      if (at < 0) return new Error("the stream is not in chunked encoding");
    }
    return undefined;
  }

  /** Takes what is here of a line and returns where that ends; -1 when it is none. */
  #takeOfLine(bytes: Uint8Array, from: number): number {
    for (let at = from; at < bytes.length; at++) {
      const byte = bytes[at] as number;
      if (byte === lineFeed) {
        this.#endLine();
        return at + 1;
      }
      if (byte === carriageReturn || this.#isExtension) continue;
      if (byte === semicolon) {
        this.#isExtension = true;
        if (this.#digits === 0) return -1;
        continue;
      }
      // "a" is 0x61 and "A" is 0x41: a bit makes one of the two.
      const letter = (byte | 0x20) - 0x61;
      const digit = byte >= 0x30 && byte <= 0x39 ? byte - 0x30 : letter >= 0 && letter < 6 ? letter + 10 : -1;
      if (digit < 0 || this.#digits >= lengthDigitsMax) return -1;
      this.#length = this.#length * 16 + digit;
      this.#digits++;
    }
    return bytes.length;
  }

  #endLine(): void {
    // An empty line ends the piece before.
    if (this.#digits > 0) {
      this.#left = this.#length;
      this.hasEnded = this.#length === 0;
    }
    this.#length = 0;
    this.#digits = 0;
    this.#isExtension = false;
  }
}
