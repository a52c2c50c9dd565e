/** The limits of a connection pool, and the records that its parts share. */

import type { Clock, PostRequest, Timer } from "../../env.js";

export const poolLimits = {
  /** Connections that are being opened. Further ones wait. */
  handshakes: 6,
  /** After this time a handshake fails. Source: etcd transport.go TLSHandshakeTimeout. */
  handshakeMs: 10_000,
  /**
   * A connection that has not carried a request yet is closed after this time. After 10 s the peer would end it with
   * status 408 and a warning, and a request that was sent just then would fail.
   */
  unusedMs: 5000,
  /**
   * After TLS has refused a connection, only one is tried in this time while another still works. The handshakes would take
   * the CPU time that the requests need. A member notices a new certificate within the same time.
   */
  refusedMs: 1000,
  /** A group opens this many connections without any sign that the peer responds. */
  initialConnections: 6,
  /** Of one group. Further requests wait. Source: etcd timeout_transport.go MaxIdleConnsPerHost. */
  connections: 1024,
  /** Of one group. A further request fails. */
  waitingRequests: 100_000,
  /**
   * When requests have been waiting for this long for each connection, the fastest response is forgotten, because the
   * round trip may have grown. That can double the connections of a busy member, so a larger group waits longer.
   */
  backlogMsPerConnection: 150,
  /**
   * If the event loop was idle for less than this part of a response's time, handshakes delay the requests. The pool then grows
   * only by one connection for each `busyResponses` responses.
   */
  idleShareMin: 0.25,
  busyResponses: 16,
} as const;

export interface PoolClock extends Pick<Clock, "now" | "setTimer"> {
  /** How long the event loop has waited for events so far. Without it, the loop counts as idle. */
  idleMs?(): number;
}

export interface Connection {
  /** Settles when the handshake has ended. */
  readonly ready: Promise<void>;
  /** Whether TLS has ended it before any response, as it does once a certificate has expired. */
  readonly wasRefused?: boolean;
  /** Whether it can carry another request. */
  isUsable(): boolean;
  /** Fails the handshake or the request that is under way. */
  close(): void;
}

export interface PoolRequest<C, Result>
  extends Pick<PostRequest, "timeoutMs" | "signal" | "repeatAfterMs" | "onQueued"> {
  /** Each group has its own connections, so that slow requests of one group delay no other. */
  readonly group: string;
  connect(): C;
  send(connection: C): Promise<Result>;
}

export interface Job<C, Result> {
  readonly request: PoolRequest<C, Result>;
  /** The connections that carry it: at most the first attempt and its repeat. */
  readonly links: Set<Link<C, Result>>;
  /** Undefined once the caller has its result. */
  caller: { resolve(result: Result): void; reject(error: unknown): void } | undefined;
  sentAtMs: number;
  repeatTimer: Timer | undefined;
  isRepeated: boolean;
  stopWatching(): void;
}

export interface Link<C, Result> {
  readonly connection: C;
  /** When its handshake ended or its last response came. */
  heardAtMs: number;
  /** It has had no response yet. */
  isNew: boolean;
  /** It may be dead, so it does not count among the group's connections. */
  isSuspect: boolean;
  job: Job<C, Result> | undefined;
  /** Runs until its first request. */
  unusedTimer?: Timer;
}

export function first<Item>(items: ReadonlySet<Item>): Item | undefined {
  return items.size === 0 ? undefined : items.values().next().value;
}
