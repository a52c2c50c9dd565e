/**
 * The ports of the client: how calls leave it, and its clock. Over sockets they are `SocketTransport` and `nodeClock`;
 * a server that calls itself, and a simulator, bring their own.
 */

import { performance } from "node:perf_hooks";
import type { MessageWriter, MetadataEntries, Status } from "@etcd-ts/grpc";
import { setInterval, setLongTimeout, timerDelayMaxMs } from "@etcd-ts/grpc";

/** The part of an `AbortSignal` that is used. */
export interface CancelSignal {
  readonly aborted: boolean;
  /** What an aborted call rejects with; CANCELLED when there is none. */
  readonly reason?: unknown;
  /** Works like the method of `AbortSignal`. */
  addEventListener(type: "abort", listener: () => void): void;
  /** Works like the method of `AbortSignal`. */
  removeEventListener(type: "abort", listener: () => void): void;
}

/** What a call is made with. */
export interface ConnectionCallOptions {
  readonly metadata?: MetadataEntries;
  /** The call ends with DEADLINE_EXCEEDED after this many milliseconds. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: CancelSignal | undefined;
}

/** The receiving side of a call. */
export interface CallReceiver {
  /** One message. Its bytes are the connection's again when this returns, unless `mayKeep` is true. */
  onMessage(message: Uint8Array, mayKeep?: boolean): void;
  /** Called once, last. `unprocessed`: the server has surely not processed the call. */
  onEnd(status: Status & { readonly unprocessed: boolean }): void;
  /** What was sent has left, and more may be sent. */
  onDrain?(): void;
}

/** One open call. */
export interface ConnectionCall {
  readonly ended: boolean;
  /** The number of bytes sent that still wait in this process. */
  readonly unsentBytes: number;
  /** Copies what is written; false: wait for `onDrain`. */
  send(sizeBytes: number, write: MessageWriter): boolean;
  /** Sends a message and ends the sending side with it. */
  sendLast(sizeBytes: number, write: MessageWriter): void;
  /** Ends the sending side; responses may still come. */
  halfClose(): void;
  /** Cancels the call, on the server too. Nothing more is received. */
  cancel(): void;
  /** No more messages until `resumeReceiving`; the server is held up. */
  pauseReceiving(): void;
  /** Hands on what has come meanwhile, and what follows. */
  resumeReceiving(): void;
}

/** One server. */
export interface Connection {
  /** See `TracedCall.server`. */
  readonly server?: { readonly address: string; readonly port?: number } | undefined;
  /** Starts a call. Without a connection the call ends with UNAVAILABLE, possibly before this returns. */
  open(path: string, options: ConnectionCallOptions, receiver: CallReceiver): ConnectionCall;
}

/** Provides the connections to servers. */
export interface Transport {
  readonly endpoints: readonly string[];
  /** Replaces the endpoints; connections to others are given up once their calls have ended. */
  setEndpoints(endpoints: readonly string[]): void;
  /**
   * The next server that is ready, round-robin; a promise when none is ready yet, which is rejected with `EtcdError`
   * DEADLINE_EXCEEDED after `timeoutMs`, with `UnreachableError` when it is of no use to wait, and by `signal`.
   */
  connect(timeoutMs: number | undefined, signal: CancelSignal | undefined): Connection | Promise<Connection>;
  /** A server by its endpoint, which need not be one of `endpoints`. */
  connectTo(endpoint: string): Connection;
  /**
   * Replaces a connection with a new one to the same endpoint; its open calls go on. Returns whether later calls use
   * another connection, which is not so when the endpoint was redialled too often. A transport that does not dial has none.
   */
  redial?(connection: Connection): boolean;
  /** Closes all connections; their calls end with UNAVAILABLE. */
  close(): void;
}

/** A timer that was set. */
export interface Timer {
  /** Does nothing when it has run. */
  cancel(): void;
}

/** A client's clock and randomness, and its hold on the process. */
export interface ClientClock {
  /** Returns monotonic milliseconds. */
  now(): number;
  /** Returns the milliseconds since 1970, by which a queue orders its jobs. The default is the system's time. */
  wallTime?(): number;
  /** Calls back once after `delayMs` milliseconds. */
  setTimer(delayMs: number, callback: () => void): Timer;
  /** Uniform in [0, 1): spreads what many clients would do at once. */
  random(): number;
  /**
   * A client has begun work that the process should live for, or has none any more. Its timers and sockets alone must not
   * keep the process alive. Absent where a process has other reasons to live.
   */
  setBusy?(isBusy: boolean): void;
}

/** How many clients are busy, and the timer that keeps the process alive meanwhile. */
let busyClients = 0;
let anchor: NodeJS.Timeout | undefined;

/** Node's clock. */
export const nodeClock: ClientClock = {
  now: () => performance.now(),
  setTimer: (delayMs, callback) => setLongTimeout(callback, delayMs, { background: true }),
  random: () => Math.random(),
  setBusy(isBusy) {
    busyClients += isBusy ? 1 : -1;
    anchor ??= setInterval(() => {}, timerDelayMaxMs);
    if (busyClients === 0) anchor.unref();
    else anchor.ref();
  },
};

/** A transport over one connection that is always there, e.g. `connectInProcess` of `@etcd-ts/grpc`. */
export function singleConnection(connection: Connection): Transport {
  return {
    endpoints: ["in-process"],
    setEndpoints: () => {},
    connect: () => connection,
    connectTo: () => connection,
    close: () => {},
  };
}
