/**
 * An HTTP/1.1 connection to another member, which carries one request at a time.
 *
 * It does not use Node's client, whose streams and agent cost several times as much as a small request itself. A leader of Go
 * etcd or of an earlier release gets such a request for each renewal.
 *
 * Source: RFC 9112.
 */

import { validateHeaderName, validateHeaderValue } from "node:http";
import type { Socket } from "node:net";
import type { PostRequest, PostResponse } from "../../env.js";
import { ResponseReader } from "./http-response.js";
import { type DialOptions, dialPeer, type Place } from "./peer-dialer.js";
import type { Connection } from "./pool-parts.js";

/** Lets the kernel notice an idle connection that is dead, and a firewall keep one that is not. */
const keepAliveMs = 1000;

interface Exchange {
  readonly reader: ResponseReader;
  resolve(response: PostResponse): void;
  reject(error: unknown): void;
}

export class HttpConnection implements Connection {
  readonly socket: Socket;
  readonly ready: Promise<void>;
  /** Until its response is complete. */
  #exchange: Exchange | undefined;
  /** True from when TCP has connected for TLS, until the peer responds or this member closes the connection. */
  #isUnproven = false;
  wasRefused = false;

  constructor(place: Place, options: DialOptions) {
    const { socket, ready } = dialPeer(place, options, { keepAliveMs });
    this.socket = socket;
    this.ready = ready.then(() => void socket.unref());
    socket.once("connect", () => {
      this.#isUnproven = place.isSecure;
    });
    socket.on("data", (bytes: Buffer) => this.#received(bytes));
    socket.on("end", () => this.#received(undefined));
    socket.on("error", (error) => this.#fail(error));
    socket.on("close", () => this.#fail(hungUp()));
  }

  isUsable(): boolean {
    return this.socket.writable && this.socket.readable;
  }

  close(): void {
    this.#isUnproven = false;
    this.socket.destroy();
  }

  /** The response may come before the whole body was sent. The body's iterator has ended when this resolves. */
  async exchange(url: URL, request: PostRequest): Promise<PostResponse> {
    if (!this.isUsable()) throw this.socket.errored ?? hungUp();
    const { body = new Uint8Array(0) } = request;
    const framing = body instanceof Uint8Array ? `content-length: ${body.length}` : "transfer-encoding: chunked";
    const head = `${request.method} ${url.pathname}${url.search} HTTP/1.1\r\nhost: ${url.host}\r\n${fieldLines(request.headers)}${framing}\r\n\r\n`;
    const reader = new ResponseReader(request);
    const responded = new Promise<PostResponse>((resolve, reject) => {
      this.#exchange = { reader, resolve, reject };
    });
    this.socket.ref();
    const [response] = await Promise.all([responded, this.#send(head, body, request.trailers)]);
    if (reader.allowsAnother && request.headers["connection"] !== "close") this.socket.unref();
    else this.close();
    return response;
  }

  async #send(head: string, body: NonNullable<PostRequest["body"]>, trailers: PostRequest["trailers"]): Promise<void> {
    if (body instanceof Uint8Array) return void this.#write(head, body);
    this.#write(head);
    for await (const piece of body) {
      // An empty chunk would end the body.
      if (piece.length > 0 && !this.#write(`${piece.length.toString(16)}\r\n`, piece, "\r\n")) await this.#drained();
      if (!this.socket.writable) return;
    }
    this.#write(`0\r\n${fieldLines(trailers?.() ?? {})}\r\n`);
  }

  /** Returns false if the caller should wait before it writes more. */
  #write(...parts: readonly (string | Uint8Array)[]): boolean {
    const { socket } = this;
    if (!socket.writable) return true;
    socket.cork();
    for (const part of parts) if (part.length > 0) socket.write(part, "latin1");
    socket.uncork();
    return !socket.writableNeedDrain;
  }

  /** Resolves when more may be written, or never again. Not `once`, whose other half would listen on after each wait. */
  #drained(): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        this.socket.off("drain", end).off("close", end);
        resolve();
      };
      this.socket.on("drain", end).on("close", end);
    });
  }

  /** Undefined stands for the end of what the peer sends. */
  #received(bytes: Buffer | undefined): void {
    const exchange = this.#exchange;
    if (bytes !== undefined) this.#isUnproven = false;
    // A server may send status 408 before it closes an idle connection.
    if (exchange === undefined) return this.close();
    try {
      const response = bytes === undefined ? exchange.reader.end() : exchange.reader.push(bytes);
      if (response !== undefined) {
        this.#exchange = undefined;
        exchange.resolve(response);
      }
      if (bytes === undefined) this.#fail(hungUp());
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    // With TLS 1.3, a peer refuses this member's certificate only after the handshake, by closing the connection.
    this.wasRefused ||= this.#isUnproven;
    this.#exchange?.reject(error);
    this.#exchange = undefined;
    this.close();
  }
}

/** The error of Node's client for this case. */
function hungUp(): Error {
  return Object.assign(new Error("socket hang up"), { code: "ECONNRESET" });
}

function fieldLines(fields: Readonly<Record<string, string>>): string {
  let lines = "";
  for (const [name, value] of Object.entries(fields)) {
    validateHeaderName(name);
    validateHeaderValue(name, value);
    lines += `${name}: ${value}\r\n`;
  }
  return lines;
}
