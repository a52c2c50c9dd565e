/**
 * The JSON gateway over WebSocket: each message of the client is a request, and each response a text message. The gateway
 * sees an ordinary POST. Statuses and headers do not travel; an error is the JSON that the body would have been.
 *
 * Source: wire behaviour of etcd 3.7.3 (server/embed/serve.go, tmc/grpc-websocket-proxy).
 */

import type { HttpBodyReceiver, HttpExchange, HttpHeaders, PeerInfo, UpgradedConnection } from "@etcd-ts/grpc";
import type { Logger } from "../env.js";
import { guarding, type MemberHandler } from "./guarded-exchange.js";

/** An open WebSocket. */
export interface WebSocketPort {
  /** Sends text, or a part of it if not `isFinal`. The bytes are kept. False: stop until `onDrain`. */
  send(bytes: Uint8Array, options: { readonly isFinal: boolean }): boolean;
  pause(): void;
  resume(): void;
  /** Closes it after what was sent. */
  close(): void;
  destroy(): void;
}

export interface WebSocketListener {
  onMessage(bytes: Uint8Array): void;
  onDrain(): void;
  onClose(): void;
}

/** Completes the handshake and calls `open`, or refuses it and closes the connection. */
export type AcceptWebSocket = (
  connection: UpgradedConnection,
  open: (socket: WebSocketPort) => WebSocketListener,
) => Promise<void>;

const lineFeed = 0x0a;
const lineEnd = Uint8Array.of(lineFeed);

/** Serves `gateway` over WebSocket as well. It belongs behind the access rules, which judge the handshake's origin. */
export function withWebSockets(gateway: MemberHandler, accept: AcceptWebSocket, logger: Logger): MemberHandler {
  const handle = guarding(gateway, logger);
  return (exchange) => {
    const connection = asksForWebSocket(exchange.headers) ? exchange.upgrade?.() : undefined;
    if (connection === undefined) return gateway(exchange);
    accept(connection, (socket) => {
      const inner = new WebSocketExchange(socket, exchange);
      handle(inner);
      return inner.listener;
    }).catch((error: unknown) => exchange.fail(error));
  };
}

function asksForWebSocket({ upgrade, connection = "" }: HttpHeaders): boolean {
  return upgrade?.toLowerCase() === "websocket" && /(?:^|,)\s*upgrade\s*(?:,|$)/i.test(connection);
}

/** Browsers cannot set headers on a WebSocket: the token is the cookie `token`, or the subprotocol behind `Bearer`. */
function withToken(headers: HttpHeaders): HttpHeaders {
  const token =
    /(?:^|;)\s*token="?([^;"]*)/.exec(headers["cookie"] ?? "")?.[1] ??
    /Bearer,(.*)/.exec(headers["sec-websocket-protocol"] ?? "")?.[1];
  return token === undefined ? headers : { ...headers, authorization: token.trim() };
}

class WebSocketExchange implements HttpExchange {
  readonly protocol = "HTTP/1.1";
  readonly method = "POST";
  readonly target: string;
  readonly headers: HttpHeaders;
  readonly peer: PeerInfo;
  ended = false;
  readonly #socket: WebSocketPort;
  #receiver: HttpBodyReceiver | undefined;
  /** A part of a message has been sent. */
  #isMidMessage = false;
  #onCancel: (() => void) | undefined;
  #onDrain: (() => void) | undefined;

  readonly listener: WebSocketListener = {
    onMessage: (bytes) => this.#onMessage(bytes),
    onDrain: () => this.ended || this.#onDrain?.(),
    onClose: () => {
      if (this.ended) return;
      this.ended = true;
      this.#onCancel?.();
    },
  };

  constructor(socket: WebSocketPort, { target, headers, peer }: HttpExchange) {
    this.#socket = socket;
    this.target = target;
    this.headers = withToken(headers);
    this.peer = peer;
  }

  #onMessage(bytes: Uint8Array): void {
    const receiver = this.#receiver;
    if (this.ended || receiver === undefined) return;
    receiver.onData(bytes);
    if (receiver.isStream === true) return receiver.onData(lineEnd);
    // The method takes one request, and a WebSocket cannot be half closed.
    this.#receiver = undefined;
    receiver.onEnd();
  }

  receive(receiver: HttpBodyReceiver): void {
    this.#receiver = receiver;
  }

  pauseReceiving(): void {
    this.#socket.pause();
  }

  resumeReceiving(): void {
    this.#socket.resume();
  }

  respond(_status: number, _headers: HttpHeaders, body: Uint8Array | string): void {
    if (this.ended) return;
    this.#socket.send(typeof body === "string" ? new TextEncoder().encode(body) : new Uint8Array(body), {
      isFinal: true,
    });
    this.end();
  }

  open(): void {}

  send(bytes: Uint8Array): boolean {
    return this.give(new Uint8Array(bytes));
  }

  /** The gateway ends each streamed message with a line feed, and with it a write. */
  give(bytes: Uint8Array): boolean {
    if (this.ended) return false;
    const isFinal = bytes.at(-1) === lineFeed;
    this.#isMidMessage = !isFinal;
    return this.#socket.send(isFinal ? bytes.subarray(0, -1) : bytes, { isFinal });
  }

  end(): void {
    if (this.ended) return;
    if (this.#isMidMessage) this.give(lineEnd);
    this.ended = true;
    this.#socket.close();
  }

  abort(): void {
    if (this.ended) return;
    this.ended = true;
    this.#socket.destroy();
  }

  onCancel(callback: () => void): void {
    this.#onCancel = callback;
  }

  onDrain(callback: () => void): void {
    this.#onDrain = callback;
  }
}
