/**
 * One HTTP/1.1 connection, as the stream that `node:http` reads and writes in place of the socket.
 *
 * Node parses all that a read returns, which may be thousands of pipelined requests, and starts them all. Here its parser
 * gets a few at a time, each starts when the response before it has left, and the rest stays in the socket. So a pipeline
 * of any depth is served, at the cost of one request at a time. Source: Go net/http conn.serve.
 */

import { Buffer } from "node:buffer";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { clearTimeout, setImmediate, setTimeout } from "./real-timers.js";

/** The parser gets this much at a time, and on to the end of the next request's headers. */
const sliceBytesMin = 1024;
const emptyLine = Buffer.from("\n\r\n");
const requestTimeout = "HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n";

export interface Http1ConnectionOptions {
  /** From the first byte of a request to the end of its headers. */
  readonly headersTimeoutMs: number;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  readonly onLimit: (limit: "header-size" | "request-timeout") => void;
}

type Chunk = { readonly chunk: Uint8Array | string; readonly encoding: BufferEncoding };

export class Http1Connection extends Duplex {
  readonly socket: Socket;
  /** Since when no request has been in progress; undefined while one is. */
  idleSinceMs: number | undefined;
  readonly #options: Http1ConnectionOptions;
  /** Received and not yet given to the parser. */
  #input: Buffer | undefined;
  #isInputWanted = false;
  /** Parsed requests that wait for the one in progress. */
  readonly #waiting: (() => void)[] = [];
  /** The request that started last. The rest of its body may come after its response. */
  #request: IncomingMessage | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isDraining = false;
  #isDetached = false;

  /** `received` was read from the socket before. */
  constructor(socket: Socket, received: Buffer, options: Http1ConnectionOptions) {
    super({ readableHighWaterMark: 0, decodeStrings: false });
    this.socket = socket;
    this.#options = options;
    this.idleSinceMs = options.now();
    socket.setNoDelay(true);
    socket.on("data", this.#onData);
    socket.on("close", () => this.destroy());
    this.#onData(received);
  }

  /** Calls `begin` when the responses before this one have left. */
  enqueue(response: ServerResponse, begin: () => void): void {
    const start = (): void => {
      this.#request = response.req;
      response.once("close", () => this.#onResponseClosed());
      begin();
    };
    if (this.idleSinceMs === undefined) this.#waiting.push(start);
    else {
      this.idleSinceMs = undefined;
      this.stopTimeout();
      start();
    }
  }

  /** Closes the connection unless `stopTimeout` or this is called again in time. */
  startTimeout(timeoutMs: number): void {
    this.stopTimeout();
    // An event loop that was held up sees the timer before the input that came meanwhile.
    const timer = setTimeout(() => setImmediate(() => this.#timer === timer && this.#onTimeout()), timeoutMs).unref();
    this.#timer = timer;
  }

  stopTimeout(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Closes the connection once no request is in progress. */
  drain(): void {
    this.#isDraining = true;
    if (this.idleSinceMs !== undefined) this.socket.destroySoon();
  }

  /** Takes the socket away from `node:http` and returns it, paused. */
  detach(): Socket {
    this.#isDetached = true;
    this.socket.off("data", this.#onData).pause();
    if (this.#input !== undefined) this.socket.unshift(this.#input);
    this.destroy();
    return this.socket;
  }

  override _read(): void {
    this.#isInputWanted = true;
    this.#feed();
  }

  override _writev(chunks: readonly Chunk[], done: () => void): void {
    const { socket } = this;
    socket.cork();
    for (const { chunk, encoding } of chunks) socket.write(chunk, encoding);
    socket.uncork();
    if (socket.writableNeedDrain) socket.once("drain", done);
    else done();
  }

  override _final(done: () => void): void {
    this.socket.destroySoon();
    done();
  }

  override _destroy(error: NodeJS.ErrnoException | null, done: (error: null) => void): void {
    // `node:http` has responded with status 431.
    if (error?.code === "HPE_HEADER_OVERFLOW") this.#options.onLimit("header-size");
    this.stopTimeout();
    this.#input = undefined;
    if (!this.#isDetached) this.socket.destroy();
    done(null);
  }

  readonly #onData = (chunk: Buffer): void => {
    this.#input = this.#input === undefined ? chunk : Buffer.concat([this.#input, chunk]);
    this.#feed();
    if (this.#input !== undefined) this.socket.pause();
  };

  #feed(): void {
    const input = this.#input;
    if (!this.#isInputWanted || this.#waiting.length > 0 || this.destroyed) return;
    if (input === undefined) {
      this.socket.resume();
      return;
    }
    const found = input.indexOf(emptyLine, sliceBytesMin);
    const end = found < 0 ? input.length : found + emptyLine.length;
    this.#input = end < input.length ? input.subarray(end) : undefined;
    this.#isInputWanted = false;
    const isBetweenRequests = this.idleSinceMs !== undefined && this.#request?.complete !== false;
    if (isBetweenRequests && this.#timer === undefined && !isBlank(input))
      this.startTimeout(this.#options.headersTimeoutMs);
    this.push(input.subarray(0, end));
  }

  #onResponseClosed(): void {
    if (this.destroyed) return;
    this.stopTimeout();
    if (this.#waiting.length === 0 && this.#input === undefined) this.#startNext();
    // Responses that the kernel takes at once would otherwise follow each other within one event-loop iteration.
    else setImmediate(() => this.destroyed || this.#startNext());
  }

  #startNext(): void {
    const next = this.#waiting.shift();
    if (next !== undefined) next();
    else {
      this.idleSinceMs = this.#options.now();
      if (this.#isDraining) this.drain();
    }
    this.#feed();
  }

  #onTimeout(): void {
    this.#options.onLimit("request-timeout");
    this.socket.write(requestTimeout);
    this.destroy();
  }
}

/** Some clients send a line end after a body. It does not begin a request. Source: RFC 9112 §2.2. */
function isBlank(bytes: Buffer): boolean {
  return bytes.length <= 4 && bytes.every((byte) => byte === 0x0d || byte === 0x0a);
}
