/** The server's end of a connection: opens calls and plain HTTP exchanges on the streams that clients open. */
import type { OnError, PeerInfo } from "../call.js";
import type { HttpHandler } from "../http.js";
import { type ConnectionRole, Http2Connection } from "./connection.js";
import {
  type GrpcRequest,
  type GrpcServices,
  isGrpcContentType,
  parseGrpcRequest,
  type RefusedRequest,
} from "./grpc-request.js";
import type { HeaderBlock } from "./hpack-decoder.js";
import { Http2Exchange } from "./http-exchange.js";
import type { ConnectionLimits, LimitName } from "./limits.js";
import { parseRequest, type RequestHead } from "./message-head.js";
import type { Gunzip } from "./message-reader.js";
import type { ChunkPool } from "./output.js";
import { ErrorCode } from "./protocol.js";
import { RequestMemo } from "./request-memo.js";
import { refusalBlock } from "./response-head.js";
import type { OutputLoad } from "./send-scheduler.js";
import { GrpcServerCall, type ServerCallConfig } from "./server-call.js";
import { withStableLayout } from "./stable-layout.js";
import type { Http2Stream } from "./stream.js";
import type { TimerWheel } from "./timer-wheel.js";
import type { UploadBudget } from "./upload-budget.js";

const newHttp2Connection = withStableLayout(Http2Connection);
const newGrpcServerCall = withStableLayout(GrpcServerCall);

export interface ServerConnectionConfig {
  readonly services: GrpcServices;
  /** Requests that are not gRPC; without it they are refused with 415. */
  readonly http: HttpHandler | undefined;
  readonly limits: ConnectionLimits;
  readonly pool: ChunkPool;
  readonly load?: OutputLoad;
  /** Limits the incomplete messages of all connections together. */
  readonly partialMessages?: UploadBudget | undefined;
  readonly timers: TimerWheel;
  readonly gunzip: Gunzip | undefined;
  readonly peer: PeerInfo;
  /** Receives the exceptions of handlers. Without it they are rethrown. */
  readonly onError?: OnError | undefined;
  /** See `ConnectionConfig`. */
  readonly seed?: number;
  /** While it gives a reason, calls that fail end with UNAVAILABLE and that reason, so that clients try another server. */
  readonly refusal?: (() => string | undefined) | undefined;
}

/** Events for the owner of the socket. */
export interface ServerConnectionOwner {
  onOutput(): void;
  onOver(why: string): void;
  onLimit?(limit: LimitName): void;
}

/** The parsed form of a request's header block, cached as the block's memo. */
type Judged = GrpcRequest | RefusedRequest | { readonly kind: "http" | "malformed"; readonly head?: RequestHead };

export class ServerConnection implements ConnectionRole {
  readonly connection: Http2Connection;
  readonly #config: ServerConnectionConfig;
  readonly #owner: ServerConnectionOwner;
  readonly #callConfig: ServerCallConfig;
  readonly #requests = new RequestMemo();
  #hasHadExchange = false;
  #hasHadCall = false;
  #isDismissed = false;

  constructor(config: ServerConnectionConfig, owner: ServerConnectionOwner) {
    this.#config = config;
    this.#owner = owner;
    const { limits, pool, load, timers, gunzip, peer, seed, onError, refusal, partialMessages } = config;
    this.connection = newHttp2Connection(this, { role: "server", limits, pool, load, timers, seed });
    this.#callConfig = { connection: this.connection, timers, gunzip, peer, onError, refusal, partialMessages };
  }

  /**
   * Ends the connection with a GOAWAY, which tells the client the calls that it may safely send elsewhere. A connection
   * that has carried only plain HTTP may finish its exchanges first.
   */
  dismiss(why: string): void {
    this.#isDismissed = true;
    if (this.#hasHadExchange && !this.#hasHadCall) this.connection.drain();
    else this.connection.close(why);
  }

  onStream(stream: Http2Stream, block: HeaderBlock, endStream: boolean): void {
    let judged = block.memo as Judged | undefined;
    if (judged === undefined) {
      judged = this.#requests.find(block.fields) ?? this.#judge(block);
      block.memo = judged;
    }
    switch (judged.kind) {
      case "call": {
        if (this.#isDismissed) return this.connection.reset(stream, ErrorCode.refusedStream);
        this.#hasHadCall = true;
        const call = newGrpcServerCall(this.#callConfig, stream, judged);
        stream.sink = call;
        call.start(endStream);
        return;
      }
      case "refused":
        this.connection.sendHeaders(stream, refusalBlock(judged), true);
        return;
      case "http":
        this.#hasHadExchange = true;
        this.#openExchange(stream, judged.head as RequestHead, endStream);
        return;
      case "malformed":
        this.connection.failStream(stream, ErrorCode.protocolError, "malformed request");
    }
  }

  onStreamClosed(): void {}

  onSettings(): void {}

  onGoAway(): void {}

  onOver(why: string): void {
    this.#owner.onOver(why);
  }

  onOutput(): void {
    this.#owner.onOutput();
  }

  onLimit(limit: LimitName): void {
    this.#owner.onLimit?.(limit);
  }

  #judge(block: HeaderBlock): Judged {
    const head = parseRequest(block);
    if (head === undefined) return { kind: "malformed" };
    const contentType = head.fields.find((field) => field.name === "content-type")?.value ?? "";
    if (this.#config.http !== undefined && !isGrpcContentType(contentType)) return { kind: "http", head };
    const request = parseGrpcRequest(head, this.#config.services);
    if (request.kind === "call") this.#requests.add(block.fields, request);
    return request;
  }

  #openExchange(stream: Http2Stream, head: RequestHead, endStream: boolean): void {
    if (endStream && head.contentLength > 0) {
      this.connection.failStream(stream, ErrorCode.protocolError, "body does not match content-length");
      return;
    }
    if (!endStream) stream.contentBytesLeft = head.contentLength;
    const exchange = new Http2Exchange(this.connection, stream, head, this.#config);
    stream.sink = exchange;
    if (this.#config.http !== undefined) exchange.start(this.#config.http, endStream);
  }
}
