/**
 * The gRPC streams that carry lease renewals. Normally there is one. When a renewal is overdue, another is opened, at another
 * member if there is one. The earlier streams stay open, because their responses may only be slow; the first stream that
 * responds is kept.
 */

import { EtcdError, lease } from "@etcd-ts/api";
import type { LeaseKeepAliveResponse } from "@etcd-ts/api/etcdserverpb";
import type { Caller } from "./caller.js";
import { decodeCopy } from "./decode-copy.js";
import type { Connection, ConnectionCall } from "./transport.js";

/** Pause before a broken stream is opened again: doubled after each failure, up to the maximum. */
const reopenMs = 60;
const reopenMsMax = 500;
const streamsMax = 3;

export interface RenewalListener {
  /** A stream is ready for requests. `isFirst`: no other is open. */
  onOpen(isFirst: boolean): void;
  /** `sentAt` says when the request was sent, on the client's clock. */
  onResponse(response: LeaseKeepAliveResponse, sentAt: number): void;
  onFailure(error: unknown): void;
}

interface Stream {
  call: ConnectionCall | undefined;
  connection: Connection | undefined;
  /** When each request without a response was sent, by lease. */
  readonly sentAt: Map<bigint, number>;
  respondedAt: number;
}

export class RenewalStreams {
  readonly #caller: Caller;
  readonly #listener: RenewalListener;
  /** The streams are sorted oldest first. Requests go to the last. */
  #streams: Stream[] = [];
  #reopenAt = 0;
  #failures = 0;

  constructor(caller: Caller, listener: RenewalListener) {
    this.#caller = caller;
    this.#listener = listener;
  }

  get isOpen(): boolean {
    return this.#streams.some(({ call }) => call !== undefined);
  }

  /** The earliest time at which `open` acts again after a failure. */
  get reopenAt(): number {
    return this.#reopenAt;
  }

  /** Opens a stream unless there is one. */
  open(): void {
    if (this.#streams.length === 0) this.#add();
  }

  /** Requests a renewal. False when no stream is ready, or the stream already has a request for this lease. */
  send(id: bigint): boolean {
    const stream = this.#streams.at(-1);
    if (stream?.call === undefined || stream.sentAt.has(id)) return false;
    stream.sentAt.set(id, this.#caller.clock.now());
    const codec = lease.leaseKeepAlive.request;
    const request = { id };
    stream.call.send(codec.size(request), (target, offset) => void codec.encode(request, target, offset));
    return true;
  }

  /** Since when the stream has owed a response for this lease and delivered none for any; undefined when it owes none. */
  silentSince(id: bigint): number | undefined {
    const stream = this.#streams.at(-1);
    const sentAt = stream?.sentAt.get(id);
    return stream === undefined || sentAt === undefined ? undefined : Math.max(sentAt, stream.respondedAt);
  }

  /** A response is overdue: opens another stream for the requests from now on. */
  failOver(): void {
    const { call, connection } = this.#streams.at(-1) ?? {};
    if (call === undefined || connection === undefined || this.#caller.clock.now() < this.#reopenAt) return;
    this.#caller.health.suspect(connection);
    // The oldest is kept: on a slow network it is the first to respond.
    if (this.#streams.length >= streamsMax) this.#streams.splice(1, 1)[0]?.call?.cancel();
    this.#add();
  }

  close(): void {
    for (const { call } of this.#streams.splice(0)) call?.cancel();
  }

  #add(): void {
    if (this.#caller.clock.now() < this.#reopenAt) return;
    const stream: Stream = { call: undefined, connection: undefined, sentAt: new Map(), respondedAt: 0 };
    this.#streams.push(stream);
    const onConnection = (connection: Connection): void => {
      stream.connection = connection;
    };
    this.#caller
      .openStream(
        lease.leaseKeepAlive,
        {
          onMessage: (message) => this.#onMessage(stream, message),
          onEnd: (status) => this.#onEnd(stream, new EtcdError(status)),
        },
        { requireLeader: true, onConnection },
      )
      .then(
        (call) => {
          if (!this.#streams.includes(stream)) return call.cancel();
          const isFirst = !this.isOpen;
          stream.call = call;
          this.#listener.onOpen(isFirst);
        },
        (error: unknown) => this.#onEnd(stream, error),
      );
  }

  #onMessage(stream: Stream, message: Uint8Array): void {
    if (!this.#streams.includes(stream)) return;
    const response = decodeCopy(lease.leaseKeepAlive.response, message);
    const sentAt = stream.sentAt.get(response.id);
    stream.sentAt.delete(response.id);
    stream.respondedAt = this.#caller.clock.now();
    this.#failures = 0;
    if (this.#streams.length > 1) {
      const others = this.#streams.filter((other) => other !== stream);
      this.#streams = [stream];
      for (const { call } of others) call?.cancel();
    }
    this.#listener.onResponse(response, sentAt ?? stream.respondedAt);
  }

  #onEnd(stream: Stream, error: unknown): void {
    if (!this.#streams.includes(stream)) return;
    this.#streams = this.#streams.filter((other) => other !== stream);
    this.#reopenAt = this.#caller.clock.now() + Math.min(reopenMsMax, reopenMs * 2 ** this.#failures++);
    if (error instanceof EtcdError && error.reason === "noLeader" && stream.connection !== undefined) {
      this.#caller.health.suspect(stream.connection);
    }
    // The next stream waits for the token. When there is none, the leases' own deadlines report it.
    if (error instanceof EtcdError && this.#caller.curedByToken(error)) this.#caller.authenticate().catch(() => {});
    this.#listener.onFailure(error);
  }
}
