/**
 * A call that came in over the JSON gateway, shown to its handler as a gRPC call. Responses become JSON: one object for
 * a unary method, lines of `{"result":…}` and at most one `{"error":…}` for a streaming one.
 */

import { type AnyMethod, errorSpecs } from "@etcd-ts/api";
import type { Uploader } from "@etcd-ts/grpc";
import {
  type CallObserver,
  type HttpExchange,
  type MessageWriter,
  type MetadataEntries,
  type PeerInfo,
  type ServerCall,
  type Status,
  StatusCode,
  sizeOfPieces,
  slowClient,
} from "@etcd-ts/grpc";
import type { Timer } from "../env.js";
import { relayedMetadata } from "../relayed-call.js";
import { httpLoginUnit } from "../tls/http-logins.js";
import { isRelayedRequest, noLoginHeader } from "./access.js";
import type { ConnectionBacklog, GatewayBudget, HeldResponse } from "./gateway-backlog.js";
import type { CallHead } from "./gateway-metadata.js";
import type { MemberExchange } from "./guarded-exchange.js";
import { JsonResponse, type ResponseTools } from "./json-response.js";

/** What else than OK a status becomes. Source: grpc-gateway runtime/errors.go HTTPStatusFromCode. */
const httpStatuses: Readonly<Record<StatusCode, number>> = {
  [StatusCode.ok]: 200,
  [StatusCode.cancelled]: 499,
  [StatusCode.unknown]: 500,
  [StatusCode.invalidArgument]: 400,
  [StatusCode.deadlineExceeded]: 504,
  [StatusCode.notFound]: 404,
  [StatusCode.alreadyExists]: 409,
  [StatusCode.permissionDenied]: 403,
  [StatusCode.resourceExhausted]: 429,
  [StatusCode.failedPrecondition]: 400,
  [StatusCode.aborted]: 409,
  [StatusCode.outOfRange]: 400,
  [StatusCode.unimplemented]: 501,
  [StatusCode.internal]: 500,
  [StatusCode.unavailable]: 503,
  [StatusCode.dataLoss]: 500,
  [StatusCode.unauthenticated]: 401,
};

const json = { "content-type": "application/json" };
const responseHeaders = { ...json, "grpc-metadata-content-type": "application/grpc" };

const loginHint = `over HTTP, a client certificate signs in only if its subject has OU=${httpLoginUnit}`;

export const deadlineExceeded: Status = { code: StatusCode.deadlineExceeded, message: "context deadline exceeded" };

/** Longer timers overflow, and no client waits a month for a response. */
const timerMsMax = 2 ** 31 - 1;

/** A stream that sends again above this is given up, as over gRPC. One message may be larger. */
const unsentBytesMax = 8 * 1024 * 1024;

export interface GatewayCallOptions {
  readonly method: AnyMethod;
  readonly exchange: MemberExchange;
  readonly head: CallHead & { readonly kind: "ok" };
  readonly tools: ResponseTools;
  /** Counts the responses that wait for the client. */
  readonly backlog: ConnectionBacklog | undefined;
  readonly budget?: GatewayBudget | undefined;
  /** The monotonic time at which the request arrived. */
  readonly arrivedMs: number;
  /** Observes the call once its handler gets it. */
  readonly observer: CallObserver | undefined;
  readonly setTimer: (delayMs: number, callback: () => void) => Timer;
}

/** Responds to a request that never became a call. */
export function refuseExchange(exchange: HttpExchange, { code, message }: Status): void {
  const headers = code === StatusCode.unauthenticated ? { ...json, "www-authenticate": message } : json;
  // Clients recognize the message, and then sign in, so it stays as it is.
  const hint = message === errorSpecs.userEmpty.message && noLoginHeader in exchange.headers ? loginHint : undefined;
  exchange.respond(httpStatuses[code], headers, JSON.stringify({ code, message, hint }));
}

export class GatewayCall implements ServerCall, HeldResponse {
  readonly path: string;
  readonly metadata: MetadataEntries;
  readonly peer: PeerInfo;
  readonly timeoutMs: number | undefined;
  readonly arrivedMs: number;
  ended = false;
  readonly #method: AnyMethod;
  readonly #exchange: MemberExchange;
  readonly #response: JsonResponse;
  readonly #backlog: ConnectionBacklog | undefined;
  readonly #budget: GatewayBudget | undefined;
  readonly #uploader: Uploader;
  #waitsForRoom = false;
  #isBodyHeld = false;
  #dropBody: (() => void) | undefined;
  readonly #setTimer: GatewayCallOptions["setTimer"];
  #observer: CallObserver | undefined;
  /** The observer's handle for this call; undefined until the observer has been notified. */
  #known: number | undefined;
  #deadline: Timer | undefined;
  #receivingPaused = false;
  #onResume: (() => void) | undefined;
  #onCancel: (status: Status) => void = () => undefined;
  #onDrain: (() => void) | undefined;

  constructor({ method, exchange, head, tools, backlog, budget, arrivedMs, observer, setTimer }: GatewayCallOptions) {
    this.path = method.path;
    this.arrivedMs = arrivedMs;
    this.#observer = observer;
    const isRelayed = exchange.peer.commonName !== undefined && isRelayedRequest(exchange);
    // It comes first, so that no entry of the client hides it.
    this.metadata = isRelayed ? [relayedMetadata, ...head.metadata] : head.metadata;
    this.peer = { ...exchange.peer, isGateway: true };
    this.timeoutMs = head.timeoutMs;
    this.#method = method;
    this.#exchange = exchange;
    this.#setTimer = setTimer;
    const shape = { typeName: method.response.typeName, headers: responseHeaders, streaming: method.serverStreaming };
    this.#backlog = backlog;
    this.#budget = budget;
    this.#uploader = {
      // A paused HTTP/2 exchange uses up the window of its whole connection.
      setWaiting: exchange.protocol === "HTTP/1.1" ? (isWaiting) => this.#setWaiting(isWaiting) : undefined,
      refuse: () => this.#refuseUnfinished(),
    };
    this.#response = new JsonResponse(exchange, shape, tools, {
      onDrain: () => {
        if (!this.ended) this.#onDrain?.();
      },
      onProgress: (heldBytes, takenBytes) => {
        if (backlog === undefined) return;
        backlog.takenBytes += takenBytes;
        backlog.hold(this, heldBytes);
      },
    });
  }

  /** Watches the deadline and the client; `onResume` is called when delivery of messages may go on. */
  start(onResume?: () => void): void {
    this.#onResume = onResume;
    this.#exchange.onCancel(() => this.#cancel({ code: StatusCode.cancelled, message: "context canceled" }));
    if (this.timeoutMs === undefined) return;
    this.#deadline = this.#setTimer(Math.min(this.timeoutMs, timerMsMax), () => {
      this.#attempt(() => {
        this.#fail(deadlineExceeded);
        return false;
      });
    });
  }

  /** The handler is about to get the call. */
  handedOver(): void {
    this.#known = this.#observer?.started(this);
  }

  /** The handler is about to get a message. */
  received(message: Uint8Array): void {
    if (this.#known !== undefined) this.#observer?.received(message, this.#known);
  }

  get receivingPaused(): boolean {
    return this.#receivingPaused;
  }

  header(name: string): string | undefined {
    const value = this.metadata.find(([key, item]) => key === name && typeof item === "string")?.[1];
    return typeof value === "string" ? value : undefined;
  }

  get unsentBytes(): number {
    return this.#response.unsentBytes;
  }

  get connectionUnsentBytes(): number {
    return this.#backlog?.heldBytes ?? 0;
  }

  get connectionSentBytes(): number {
    return this.#backlog?.takenBytes ?? 0;
  }

  /** Gives the response up, because its client does not read. */
  abandon(): void {
    this.#exchange.abort();
    this.#cancel(slowClient);
  }

  send(sizeBytes: number, write: MessageWriter): boolean {
    return !this.ended && this.#attempt(() => this.#send([written(sizeBytes, write)]));
  }

  sendPieces(pieces: readonly Uint8Array[]): boolean {
    return !this.ended && this.#attempt(() => this.#send(pieces));
  }

  respond(sizeBytes: number, write: MessageWriter): void {
    if (!this.ended) this.#attempt(() => this.#respond([written(sizeBytes, write)]));
  }

  respondPieces(pieces: readonly Uint8Array[]): void {
    if (!this.ended) this.#attempt(() => this.#respond(pieces));
  }

  end(status: Status): void {
    if (this.ended) return;
    this.#finish(status.code);
    const { code, message } = status;
    if (!this.#method.serverStreaming) {
      refuseExchange(this.#exchange, code === StatusCode.ok ? noResponse : status);
      return;
    }
    this.#response.open(httpStatuses[code], json);
    this.#response.end(code === StatusCode.ok ? "" : `${JSON.stringify({ error: { code, message } })}\n`);
  }

  /** Ends the call because what the client sent cannot be read. */
  refuse(status: Status): void {
    if (this.ended) return;
    if (this.#response.isOpen) return this.#fail(status);
    this.#finish(status.code);
    refuseExchange(this.#exchange, status);
    this.#onCancel(status);
  }

  /** Sets how much of the request body is in memory. When the server is short of room, the client waits or the call ends. */
  countBody(bytes: number, { hasArrived = false }: { readonly hasArrived?: boolean } = {}): void {
    if (this.ended) return;
    this.#budget?.partialMessages?.hold(this.#uploader, bytes);
    if (hasArrived) this.#budget?.partialMessages?.markArrived(this.#uploader);
  }

  /** The callback frees the body of a call that has lost its room. */
  onBodyRefused(callback: () => void): void {
    this.#dropBody = callback;
  }

  #refuseUnfinished(): void {
    this.#dropBody?.();
    this.#budget?.reportLimit?.("partial-messages", this.peer.address);
    this.refuse({ code: StatusCode.resourceExhausted, message: "grpc: too many unfinished messages" });
  }

  #setWaiting(isWaiting: boolean): void {
    this.#waitsForRoom = isWaiting;
    this.#controlBody();
  }

  /** Lets no more of the body come while what has come is being read. */
  holdBody(isHeld: boolean): void {
    this.#isBodyHeld = isHeld;
    this.#controlBody();
  }

  #controlBody(): void {
    if (this.#isBodyHeld || this.#waitsForRoom || this.#receivingPaused) this.#exchange.pauseReceiving();
    else this.#exchange.resumeReceiving();
  }

  pauseReceiving(): void {
    this.#receivingPaused = true;
    this.#exchange.pauseReceiving();
  }

  resumeReceiving(): void {
    if (!this.#receivingPaused) return;
    this.#receivingPaused = false;
    this.#controlBody();
    this.#onResume?.();
  }

  onCancel(callback: (status: Status) => void): void {
    this.#onCancel = callback;
  }

  onDrain(callback: () => void): void {
    this.#onDrain = callback;
  }

  #send(pieces: readonly Uint8Array[]): boolean {
    this.#observer?.sent(sizeOfPieces(pieces), this.#known);
    if (this.unsentBytes <= unsentBytesMax) return this.#response.send(pieces);
    this.#backlog?.reportUnread();
    this.#fail(slowClient);
    return false;
  }

  #respond(pieces: readonly Uint8Array[]): boolean {
    this.#observer?.sent(sizeOfPieces(pieces), this.#known);
    this.#finish(StatusCode.ok);
    this.#response.send(pieces);
    this.#response.end("");
    return true;
  }

  /** A member responds from within its own work, which must go on when a response cannot be written. */
  #attempt(response: () => boolean): boolean {
    try {
      return response();
    } catch (error) {
      this.#exchange.fail(error);
      return false;
    }
  }

  /** Ends the call from outside its handler. */
  #fail(status: Status): void {
    if (this.ended) return;
    this.#response.dropWaiting();
    this.end(status);
    this.#onCancel(status);
  }

  /** The client is gone, so no response can be sent. */
  #cancel(status: Status): void {
    // The response may still be leaving after the call has ended.
    this.#backlog?.hold(this, 0);
    if (this.ended) return;
    this.#finish(status.code);
    this.#onCancel(status);
  }

  #finish(code: StatusCode): void {
    this.countBody(0);
    this.ended = true;
    if (this.#known !== undefined) this.#observer?.ended(code, this.#known);
    this.#observer = undefined;
    this.#deadline?.cancel();
  }
}

function written(sizeBytes: number, write: MessageWriter): Uint8Array {
  const bytes = new Uint8Array(sizeBytes);
  write(bytes, 0);
  return bytes;
}

const noResponse: Status = { code: StatusCode.internal, message: "the method ended without a response" };
