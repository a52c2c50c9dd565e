/**
 * Passes calls on to the members, message by message, under the caller's own name. A call that no member has looked at is
 * made again; any other failure is the caller's to judge, as if he had asked the member himself.
 */

import { type AnyMethod, allMethods, errorSpecs, isDecodeError, isEtcdError, kv } from "@etcd-ts/api";
import { retries } from "@etcd-ts/api/services";
import type { CallReceiver, Connection, ConnectionCall, Transport } from "@etcd-ts/client";
import {
  type MetadataEntries,
  type MethodHandler,
  type ServerCall,
  type ServiceTable,
  type Status,
  StatusCode,
  type StreamReceiver,
} from "@etcd-ts/grpc";
import { internalError, malformed, otherEndpointsHeader } from "@etcd-ts/server/internal";
import type { RangePacer } from "./range-pacer.js";
import { checkRetrySupport, positionHeader } from "./retry-support.js";
import { type RevisionOrder, staleText } from "./revision-order.js";

export interface ForwardOptions {
  readonly transport: Transport;
  /** Undefined: responses may be older than those before. */
  readonly order: RevisionOrder | undefined;
  /** Without it every response is passed on at once. */
  readonly pacer?: RangePacer;
}

/** Who calls, and what for. All else is between the caller and this process. */
const carried: ReadonlySet<string> = new Set([
  "authorization",
  "client-api-version",
  "hasleader",
  "idempotency-key",
  positionHeader,
  "retry-check",
  "token",
  "traceparent",
  "tracestate",
]);

export function carriedMetadata({ metadata }: Pick<ServerCall, "metadata">): MetadataEntries {
  return metadata.filter(([name]) => carried.has(name));
}

/** All methods of etcd. */
export function forwardingServices(options: ForwardOptions): ServiceTable {
  return new Map(allMethods.map((method) => [method.path, handlerOf(method, options)]));
}

function handlerOf({ path, clientStreaming, serverStreaming }: AnyMethod, options: ForwardOptions): MethodHandler {
  if (clientStreaming) return { kind: "stream", open: (call) => new ForwardedStream(call, options.transport) };
  return {
    kind: "request",
    handle: (call, request) => {
      const message = request.slice();
      const forwarded = serverStreaming
        ? forwardResponses(call, message, options.transport)
        : forwardRequest(path, call, message, options);
      forwarded.catch((error: unknown) => call.end(statusOf(error)));
    },
  };
}

/** What a call is made with: it ends when its caller's does. */
class Upstream {
  readonly #call: ServerCall;
  readonly #transport: Transport;
  readonly #controller = new AbortController();
  readonly #deadlineMs: number | undefined;
  readonly #metadata: MetadataEntries;

  constructor(call: ServerCall, transport: Transport) {
    this.#call = call;
    this.#transport = transport;
    this.#deadlineMs = call.timeoutMs === undefined ? undefined : performance.now() + call.timeoutMs;
    this.#metadata = carriedMetadata(call);
    call.onCancel(() => this.#controller.abort());
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Whether it is an attempt of a write that its client may send again. */
  get hasPosition(): boolean {
    return this.#call.path !== retries.position.path && this.#call.header(positionHeader) !== undefined;
  }

  /** Rejects when no member can be reached in the caller's time. */
  connect(): Connection | Promise<Connection> {
    return this.#transport.connect(this.#leftMs(), this.signal);
  }

  openAt(connection: Connection, receiver: CallReceiver, more: MetadataEntries = []): ConnectionCall {
    const options = { metadata: [...this.#metadata, ...more], timeoutMs: this.#leftMs(), signal: this.signal };
    return connection.open(this.#call.path, options, receiver);
  }

  /** Rejects as `connect` does. */
  async open(receiver: CallReceiver): Promise<ConnectionCall> {
    return this.openAt(await this.connect(), receiver);
  }

  #leftMs(): number | undefined {
    return this.#deadlineMs === undefined ? undefined : Math.max(1, this.#deadlineMs - performance.now());
  }
}

type UpstreamResponse = {
  readonly message: Uint8Array | undefined;
  readonly status: Status & { readonly unprocessed: boolean; readonly wasSent?: boolean };
};

/** A unary call. */
async function forwardRequest(
  path: string,
  call: ServerCall,
  request: Uint8Array,
  options: ForwardOptions,
): Promise<void> {
  const forwarded = { path, call, request, upstream: new Upstream(call, options.transport) };
  const pacer = path === kv.range.path ? options.pacer : undefined;
  await relay(forwarded, options, (sizeBytes) => pacer?.fits(call, sizeBytes) !== false);
  if (call.ended || pacer === undefined) return;
  if (await pacer.inLine(call, forwarded.upstream.signal, () => relay(forwarded, options, () => true))) return;
  call.end({ code: StatusCode.resourceExhausted, message: errorSpecs.requestTooManyRequests.message });
}

interface Forwarded {
  readonly path: string;
  readonly call: ServerCall;
  readonly request: Uint8Array;
  readonly upstream: Upstream;
}

/** Ends the call with a member's response, unless that does not fit. */
async function relay(
  { path, call, request, upstream }: Forwarded,
  { transport, order }: ForwardOptions,
  fits: (sizeBytes: number) => boolean,
): Promise<void> {
  const attemptsMax = transport.endpoints.length + 1;
  const before = order?.revision ?? 0;
  const sent = order?.toForward(path, request) ?? request;
  let staleCount = 0;
  for (let attempt = 1; !call.ended; attempt++) {
    const { message, status } = await askPastLearners(upstream, sent, transport.endpoints.length);
    // The client would take the refusal of a second copy for that of its whole attempt, so it has to send the copy itself.
    const isInDoubt = status.wasSent === true && upstream.hasPosition;
    const isTooLarge = status.code === StatusCode.resourceExhausted;
    if (status.unprocessed && !isTooLarge && !isInDoubt && attempt < attemptsMax) continue;
    if (status.code !== StatusCode.ok || message === undefined) return call.end(status);
    if (!fits(message.length)) return;
    if (order === undefined || order.accepts(path, request, message, before)) {
      return call.respond(message.length, (target, offset) => target.set(message, offset));
    }
    if (!(await order.mayAskAgain(++staleCount, transport.endpoints.length))) {
      return call.end({ code: StatusCode.unknown, message: staleText });
    }
  }
}

/** Tries the next member when a learner or a replica without a leader refuses. If there is none, the call waits at a replica. */
async function askPastLearners(
  upstream: Upstream,
  request: Uint8Array,
  endpointCount: number,
): Promise<UpstreamResponse> {
  const refused: Connection[] = [];
  for (;;) {
    let next = upstream.connect();
    // Other calls advance the round robin too, so the next member may be one that has refused.
    for (let skips = refused.length; skips > 0 && refused.some((each) => each === next); skips--)
      next = upstream.connect();
    const connection = await next;
    const isLast = refused.length + 1 >= endpointCount;
    const response = await askOnce(upstream, connection, request, isLast ? [] : [[otherEndpointsHeader, "true"]]);
    if (isLast || response.status.message !== errorSpecs.notSupportedForLearner.message) return response;
    refused.push(connection);
  }
}

async function askOnce(
  upstream: Upstream,
  connection: Connection,
  request: Uint8Array,
  metadata: MetadataEntries,
): Promise<UpstreamResponse> {
  const unsent = upstream.hasPosition ? await checkRetrySupport(connection) : undefined;
  if (unsent !== undefined) return { message: undefined, status: unsent };
  return new Promise((resolve, reject) => {
    let message: Uint8Array | undefined;
    const receiver = {
      onMessage: (bytes: Uint8Array) => {
        message = bytes.slice();
      },
      onEnd: (status: UpstreamResponse["status"]) => resolve({ message, status }),
    };
    sendLast(upstream.openAt(connection, receiver, metadata), request, reject);
  });
}

/** A call with one request and many responses. */
async function forwardResponses(call: ServerCall, request: Uint8Array, transport: Transport): Promise<void> {
  const pipe = new Pipe(call);
  pipe.opened = await new Upstream(call, transport).open(pipe);
  sendLast(pipe.opened, request, (error) => call.end(statusOf(error)));
}

/** A namespace reads requests on their way: `refuse` is told of one that is none, before the call ends. */
function sendLast(call: ConnectionCall, request: Uint8Array, refuse: (error: unknown) => void): void {
  try {
    call.sendLast(request.length, (target, offset) => target.set(request, offset));
  } catch (error) {
    refuse(error);
    call.cancel();
  }
}

/** The responses of a member, sent on as fast as the caller takes them. */
class Pipe {
  opened: ConnectionCall | undefined;
  readonly #call: ServerCall;

  constructor(call: ServerCall) {
    this.#call = call;
    call.onDrain(() => this.opened?.resumeReceiving());
  }

  onMessage(message: Uint8Array): void {
    const { length } = message;
    if (!this.#call.send(length, (target, offset) => target.set(message, offset))) this.opened?.pauseReceiving();
  }

  onEnd(status: Status): void {
    this.#call.end(status);
  }

  /** The member takes requests again. */
  onDrain(): void {
    this.#call.resumeReceiving();
  }
}

/** A call whose requests come one by one. */
class ForwardedStream implements StreamReceiver {
  readonly #call: ServerCall;
  readonly #pipe: Pipe;
  /** What came before there was a connection; no more is taken meanwhile. */
  #waiting: (() => void)[] = [];

  constructor(call: ServerCall, transport: Transport) {
    this.#call = call;
    this.#pipe = new Pipe(call);
    call.pauseReceiving();
    new Upstream(call, transport).open(this.#pipe).then(
      (opened) => {
        this.#pipe.opened = opened;
        for (const send of this.#waiting) send();
        this.#waiting = [];
        call.resumeReceiving();
      },
      (error: unknown) => call.end(statusOf(error)),
    );
  }

  onMessage(message: Uint8Array): void {
    const { opened } = this.#pipe;
    if (opened === undefined) {
      const kept = message.slice();
      this.#waiting.push(() => this.onMessage(kept));
      return;
    }
    try {
      const { length } = message;
      if (!opened.send(length, (target, offset) => target.set(message, offset))) this.#call.pauseReceiving();
    } catch (error) {
      this.#call.end(statusOf(error));
      opened.cancel();
    }
  }

  onHalfClose(): void {
    if (this.#pipe.opened === undefined) this.#waiting.push(() => this.onHalfClose());
    else this.#pipe.opened.halfClose();
  }
}

export function statusOf(error: unknown): Status {
  if (isDecodeError(error)) return malformed(error);
  return isEtcdError(error) ? { code: error.code as StatusCode, message: error.message } : internalError;
}
