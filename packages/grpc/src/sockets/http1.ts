/** Plain HTTP requests over HTTP/1.1, shown to their handler as those over HTTP/2 are. */
import { Buffer } from "node:buffer";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { OnError, PeerInfo } from "../call.js";
import {
  authorityOf,
  type HttpBodyReceiver,
  type HttpExchange,
  type HttpHandler,
  type HttpHeaders,
  originForm,
  type UpgradedConnection,
} from "../http.js";
import type { Http1Connection } from "./http1-connection.js";
import { peerOf } from "./peer.js";

export interface Http1Limits {
  /** The longest pause within a request's body. */
  readonly bodyTimeoutMs: number;
  readonly headerListBytesMax: number;
}

/** A server of `handler`. It does not listen: pass it each `Http1Connection` with `emit("connection", connection)`. */
export function createHttp1Server(handler: HttpHandler, limits: Http1Limits, onError: OnError): Server {
  // Node's timeouts would close idle connections and streams of requests, which Go's server keeps. The connection has its own.
  const options = {
    headersTimeout: 0,
    requestTimeout: 0,
    keepAliveTimeout: 0,
    maxHeaderSize: limits.headerListBytesMax,
  };
  return createServer(options, (request, response) => {
    const connection = request.socket as unknown as Http1Connection;
    const { bodyTimeoutMs } = limits;
    connection.enqueue(response, () => {
      new Http1Exchange(request, response, { connection, bodyTimeoutMs, onError }).start(handler);
    });
  });
}

interface ExchangeContext {
  readonly connection: Http1Connection;
  readonly bodyTimeoutMs: number;
  readonly onError: OnError;
}

class Http1Exchange implements HttpExchange {
  readonly protocol = "HTTP/1.1";
  readonly method: string;
  readonly target: string;
  readonly headers: HttpHeaders;
  readonly peer: PeerInfo;
  ended = false;
  readonly #context: ExchangeContext;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  #receiver: HttpBodyReceiver | undefined;
  #cancelCallback: (() => void) | undefined;
  #drainCallback: (() => void) | undefined;

  constructor(request: IncomingMessage, response: ServerResponse, context: ExchangeContext) {
    this.#context = context;
    this.#request = request;
    this.#response = response;
    this.method = request.method ?? "";
    this.target = originForm(request.url ?? "");
    this.headers = joinHeaders(request);
    this.peer = peerOf(context.connection.socket);
    response.on("drain", () => {
      if (!this.ended) this.#guard(() => this.#drainCallback?.());
    });
    response.on("close", () => {
      if (this.ended) return;
      this.ended = true;
      this.#guard(() => this.#cancelCallback?.());
    });
    // An aborted request also closes the response, which is where it is dealt with.
    request.on("error", () => undefined);
    response.on("error", () => undefined);
  }

  /** Calls the handler. */
  start(handler: HttpHandler): void {
    this.#guard(() => handler(this));
    const receiver = this.#receiver;
    if (receiver === undefined) {
      this.#request.resume();
      return;
    }
    this.#expectBody();
    this.#request.on("data", (chunk: Uint8Array) => {
      if (this.ended) return;
      this.#expectBody();
      this.#guard(() => receiver.onData(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length)));
    });
    this.#request.on("end", () => {
      if (this.ended) return;
      this.#context.connection.stopTimeout();
      this.#guard(() => receiver.onEnd());
    });
  }

  /** Starts the timeout for the next part of the body. */
  #expectBody(): void {
    if (this.ended || this.#request.complete || this.#request.isPaused() || this.#receiver?.isStream === true) return;
    this.#context.connection.startTimeout(this.#context.bodyTimeoutMs);
  }

  /** An exception in a handler ends only its own exchange. */
  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      // After a partial response, only closing the connection tells the client that the rest is missing.
      if (!this.ended && this.#response.headersSent) this.#response.destroy();
      else this.respond(500, {}, "Internal Server Error\n");
      this.#context.onError(error);
    }
  }

  receive(receiver: HttpBodyReceiver): void {
    this.#receiver = receiver;
  }

  pauseReceiving(): void {
    this.#request.pause();
    if (!this.ended) this.#context.connection.stopTimeout();
  }

  resumeReceiving(): void {
    this.#request.resume();
    this.#expectBody();
  }

  respond(status: number, headers: HttpHeaders, body: Uint8Array | string): void {
    if (this.ended) return;
    this.ended = true;
    const length = typeof body === "string" ? Buffer.byteLength(body) : body.length;
    this.#response.writeHead(status, { ...headers, "content-length": String(length) });
    this.#response.end(typeof body === "string" ? body : Uint8Array.from(body));
  }

  open(status: number, headers: HttpHeaders): void {
    if (this.ended || this.#response.headersSent) return;
    this.#response.writeHead(status, { ...headers });
    this.#response.flushHeaders();
  }

  send(bytes: Uint8Array): boolean {
    return this.give(new Uint8Array(bytes));
  }

  give(bytes: Uint8Array): boolean {
    return !this.ended && this.#response.write(bytes);
  }

  upgrade(): UpgradedConnection | undefined {
    if (this.ended || this.#response.headersSent) return undefined;
    this.ended = true;
    return { request: this.#request, socket: this.#context.connection.detach() };
  }

  end(): void {
    if (this.ended) return;
    this.ended = true;
    this.#response.end();
  }

  abort(): void {
    if (this.ended) return;
    this.ended = true;
    this.#response.destroy();
  }

  onCancel(callback: () => void): void {
    this.#cancelCallback = callback;
  }

  onDrain(callback: () => void): void {
    this.#drainCallback = callback;
  }
}

function joinHeaders(request: IncomingMessage): HttpHeaders {
  const headers: Record<string, string> = Object.create(null) as Record<string, string>;
  for (const [name, value] of Object.entries(request.headers)) {
    if (value !== undefined) headers[name] = Array.isArray(value) ? value.join(", ") : value;
  }
  // The authority in the target takes precedence over the Host header. Source: RFC 9112 §3.2.2.
  const authority = authorityOf(request.url ?? "");
  if (authority !== undefined) headers["host"] = authority;
  return headers;
}
