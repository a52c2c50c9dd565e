/**
 * An exchange as the member's handlers see it. What goes wrong in a handler ends this one request, with status 500 or,
 * when a part of the response has been sent, with the connection, and one line in the log; never the process.
 */

import {
  type HttpBodyReceiver,
  type HttpExchange,
  type HttpHandler,
  type HttpHeaders,
  type PeerInfo,
  StatusCode,
  type UpgradedConnection,
} from "@etcd-ts/grpc";
import type { Logger } from "../env.js";
import { pathOf } from "./target.js";

export interface MemberExchange extends HttpExchange {
  /** Path and query. A handler that passes the exchange on may replace it. */
  target: string;
  /** A handler that passes the exchange on may replace them too. */
  headers: HttpHeaders;
  /** Added to the headers of the response, whichever handler sends it. */
  commonHeaders: HttpHeaders;
  /** Ends the exchange because of a fault of ours, which is logged. For work that is not done in a callback of it. */
  fail(error: unknown): void;
}

export type MemberHandler = (exchange: MemberExchange) => void;

/** Gives every request a `MemberExchange`, and catches what the handler and its callbacks throw. */
export function guarding(handler: MemberHandler, logger: Logger): HttpHandler {
  return (exchange) => {
    const guarded = new GuardedExchange(exchange, logger);
    guarded.run(() => handler(guarded));
  };
}

/** A call over gRPC gets the same status for an internal error. */
const internalError = { code: StatusCode.internal, message: "etcdserver: internal error" };

class GuardedExchange implements MemberExchange {
  target: string;
  headers: HttpHeaders;
  commonHeaders: HttpHeaders = {};
  readonly #exchange: HttpExchange;
  readonly #logger: Logger;
  #opened = false;
  #onCancel: () => void = () => undefined;

  constructor(exchange: HttpExchange, logger: Logger) {
    this.target = exchange.target;
    this.headers = exchange.headers;
    this.#exchange = exchange;
    this.#logger = logger;
  }

  run(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.fail(error);
    }
  }

  fail(error: unknown): void {
    const { method, ended } = this.#exchange;
    this.#logger.log("error", "failed to serve an HTTP request", {
      method,
      // Without the query, in which there may be anything.
      path: pathOf(this),
      error: error instanceof Error ? (error.stack ?? error.message) : String(error),
    });
    if (ended) return;
    if (this.#opened) this.#exchange.abort();
    else this.respond(500, { "content-type": "application/json" }, JSON.stringify(internalError));
    this.run(this.#onCancel);
  }

  get protocol(): HttpExchange["protocol"] {
    return this.#exchange.protocol;
  }

  get method(): string {
    return this.#exchange.method;
  }

  get peer(): PeerInfo {
    return this.#exchange.peer;
  }

  get ended(): boolean {
    return this.#exchange.ended;
  }

  receive(receiver: HttpBodyReceiver): void {
    this.#exchange.receive({
      isStream: receiver.isStream,
      onData: (bytes) => this.run(() => receiver.onData(bytes)),
      onEnd: () => this.run(() => receiver.onEnd()),
    });
  }

  pauseReceiving(): void {
    this.#exchange.pauseReceiving();
  }

  resumeReceiving(): void {
    this.#exchange.resumeReceiving();
  }

  respond(status: number, headers: HttpHeaders, body: Uint8Array | string): void {
    this.#exchange.respond(status, { ...this.commonHeaders, ...headers }, body);
  }

  open(status: number, headers: HttpHeaders): void {
    this.#opened = true;
    this.#exchange.open(status, { ...this.commonHeaders, ...headers });
  }

  send(bytes: Uint8Array): boolean {
    return this.#exchange.send(bytes);
  }

  give(bytes: Uint8Array): boolean {
    return this.#exchange.give?.(bytes) ?? this.#exchange.send(bytes);
  }

  upgrade(): UpgradedConnection | undefined {
    return this.#exchange.upgrade?.();
  }

  end(): void {
    this.#exchange.end();
  }

  abort(): void {
    this.#exchange.abort();
  }

  onCancel(callback: () => void): void {
    this.#onCancel = callback;
    this.#exchange.onCancel(() => this.run(callback));
  }

  onDrain(callback: () => void): void {
    this.#exchange.onDrain(() => this.run(callback));
  }
}
