/**
 * What the port's plain HTTP requests look like to their handler, over HTTP/1.1 and HTTP/2 alike.
 */
import type { PeerInfo } from "./call.js";

/** Lower-case names. Repeated fields are joined by ", ". */
export type HttpHeaders = Readonly<Record<string, string>>;

/** The body of a request. `bytes` is valid only during the call. */
export interface HttpBodyReceiver {
  /** The body is a stream of requests that may stay open and silent for any time. Other bodies have a timeout. */
  readonly isStream?: boolean | undefined;
  onData(bytes: Uint8Array): void;
  /** The whole body has been received. */
  onEnd(): void;
}

/** A connection that has left the HTTP server. The fields are Node's objects, for platform code alone. */
export interface UpgradedConnection {
  /** The `IncomingMessage` that requested the upgrade. */
  readonly request: unknown;
  /** The paused `Socket`. */
  readonly socket: unknown;
}

/** One request and its response. All methods do nothing once the exchange has ended. */
export interface HttpExchange {
  readonly protocol: "HTTP/1.1" | "HTTP/2.0";
  readonly method: string;
  /** Path and query as sent, or `*`. */
  readonly target: string;
  /** Holds the authority as "host". */
  readonly headers: HttpHeaders;
  readonly peer: PeerInfo;
  /** True once the response is complete or the client is gone. */
  readonly ended: boolean;

  /** Takes the body. To be called before the handler returns; without it the body is thrown away. */
  receive(receiver: HttpBodyReceiver): void;
  pauseReceiving(): void;
  resumeReceiving(): void;

  /** Responds with a whole body and ends. The bytes are copied, a string is sent as UTF-8. */
  respond(status: number, headers: HttpHeaders, body: Uint8Array | string): void;
  /** Begins a response whose body follows by `send`. */
  open(status: number, headers: HttpHeaders): void;
  /** Sends a part of the body; the bytes are copied. False: stop until `onDrain`. */
  send(bytes: Uint8Array): boolean;
  /** As `send`, without a copy: the bytes must not change any more. Over HTTP/1.1 both write exactly one chunk. */
  give?(bytes: Uint8Array): boolean;
  /** HTTP/1.1 only: ends the exchange without a response and hands its connection over to another protocol. */
  upgrade?(): UpgradedConnection | undefined;
  /** Ends the body. */
  end(): void;
  /** Aborts the response, so that the client cannot mistake the part that it has received for the whole. */
  abort(): void;

  /** Called once when the client goes away before the response is complete. */
  onCancel(callback: () => void): void;
  onDrain(callback: () => void): void;
}

export type HttpHandler = (exchange: HttpExchange) => void;

/** What stands before an `@` is no part of the authority for a server. Source: RFC 9110 §4.2.4; Go net/http readRequest. */
const absoluteForm = /^[a-z][a-z0-9+.-]*:\/\/(?:[^/?#]*@)?([^/?#]*)/i;

/** The authority of an absolute-form target (`http://host/path`), as sent to proxies; undefined for any other form. */
export function authorityOf(target: string): string | undefined {
  return absoluteForm.exec(target)?.[1];
}

/** Path and query of a target; a server must take the absolute form too. Source: RFC 9112 §3.2.2. */
export function originForm(target: string): string {
  // Nearly all targets are in origin form already.
  if (target.startsWith("/")) return target;
  // A query without a path is left as it is, so that the handler can respond to it as Go's server does.
  return target.replace(absoluteForm, "") || "/";
}
