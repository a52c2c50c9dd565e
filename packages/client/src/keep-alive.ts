/**
 * Renewal of leases: one stream for all of them, a request for each after a third of its TTL. Source: etcd
 * client/v3/lease.go.
 */

import { EtcdError, errorSpecs, lease } from "@etcd-ts/api";
import type { LeaseKeepAliveResponse } from "@etcd-ts/api/etcdserverpb";
import { AsyncQueue } from "./async-queue.js";
import type { Caller } from "./caller.js";
import { closedError } from "./errors.js";
import { silenceMsMax } from "./member-health.js";
import { RenewalStreams } from "./renewal-streams.js";
import type { CancelSignal, Timer } from "./transport.js";

/** How a lease is renewed. */
export interface KeepAliveOptions {
  /**
   * The seconds that the lease has left, if known, so that a missing response is noticed in time. This is not needed
   * for leases that were granted to this client. For others, the client queries the server.
   */
  readonly ttl?: number | undefined;
  /** Stops the renewal, not the lease. */
  readonly signal?: CancelSignal | undefined;
}

/** Receives the events of a lease's renewal, for example to display them. */
export interface KeepAliveObserver {
  /** The stream for renewals is open. */
  onOpen?(): void;
  onSend?(): void;
  /** The stream has ended, or could not be opened; it is opened again. */
  onFailure?(error: unknown): void;
}

/** The most responses that wait for the iterator; the oldest are forgotten. Source: LeaseResponseChSize. */
const waitingMax = 16;
/** All leases are checked at least this often while there are any. */
const tickMs = 500;
/** A renewal is overdue after this part of the TTL, which leaves time for three more members. */
const overdueShare = 1 / 6;
/** Time for the first response when the TTL is not known, besides that for connecting. */
const firstResponseMs = 1_000;
/** Leases granted to this client that it does not renew; the ends of the oldest are forgotten. */
const grantedMax = 1_000;

/**
 * A lease being renewed. Iterating gives the server's responses; the loop ends when the renewal is stopped and throws
 * when the lease is lost. Iterating is optional.
 */
export class KeepAlive implements AsyncIterableIterator<LeaseKeepAliveResponse> {
  readonly leaseId: bigint;
  /** The keepalive stream reports to this observer. */
  readonly observer: KeepAliveObserver;
  readonly #lost: AbortController = new AbortController();
  readonly #responses: AsyncQueue<LeaseKeepAliveResponse>;
  readonly #onStop: () => void;
  readonly #checkDeadline: () => boolean;
  #stopped = false;

  constructor(leaseId: bigint, onStop: () => void, observer: KeepAliveObserver, checkDeadline: () => boolean) {
    this.leaseId = leaseId;
    this.observer = observer;
    this.#onStop = onStop;
    this.#checkDeadline = checkDeadline;
    this.#responses = new AsyncQueue({ onReturn: () => this.stop() });
  }

  /**
   * Aborted when the lease is lost: expired, revoked, or not renewed within its time as measured from the last request
   * that got a response. What the lease protected must not be relied on from then on. Its reason is the error.
   */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /**
   * Whether the lease is being renewed and, by this process's clock, has time left. Unlike `lost`, which needs a timer to
   * fire, this is right immediately after a pause of the process; it aborts `lost` then. False until the lease's time is known.
   */
  isAlive(): boolean {
    return !this.#stopped && this.#checkDeadline();
  }

  /** Stops renewing the lease, which then expires by itself. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#responses.end();
    this.#onStop();
  }

  /** The next response of the server; rejects once when the lease is lost. */
  next(): Promise<IteratorResult<LeaseKeepAliveResponse>> {
    return this.#responses.next();
  }

  /** Stops renewing the lease, as `stop` does. */
  return(): Promise<IteratorResult<LeaseKeepAliveResponse>> {
    return this.#responses.return();
  }

  /** The renewal itself: two loops share its responses. */
  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Called by the stream. */
  answered(response: LeaseKeepAliveResponse): void {
    if (this.#responses.size >= waitingMax) this.#responses.dropOldest();
    this.#responses.push(response);
  }

  /** Called by the stream. */
  fail(error: EtcdError): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#responses.end(error);
    this.#lost.abort(error);
    this.#onStop();
  }
}

interface Renewal {
  readonly id: bigint;
  readonly users: Set<KeepAlive>;
  /** When the next request is due, and when the lease must be thought lost; in the clock's milliseconds. */
  due: number;
  deadline: number;
  /** It is false while the deadline is only the time allowed for the first response. */
  isDeadlineKnown: boolean;
  /** The number of milliseconds after which a request without a response is sent to another member. */
  overdueMs: number;
  /** Whether a response has arrived, so that the deadline is based on the server's TTL. */
  renewed: boolean;
}

export class KeepAliveStream {
  readonly #caller: Caller;
  readonly #dialTimeoutMs: number;
  readonly #renewals: Map<bigint, Renewal> = new Map();
  /** The earliest expiry of each granted lease that is not being renewed yet. */
  readonly #granted: Map<bigint, number> = new Map();
  readonly #streams: RenewalStreams;
  #timer: Timer | undefined;
  #timerAt = 0;
  /** Says why the stream last ended. */
  #why = "";

  constructor(caller: Caller, dialTimeoutMs: number) {
    this.#caller = caller;
    this.#dialTimeoutMs = dialTimeoutMs;
    this.#streams = new RenewalStreams(caller, {
      onOpen: (isFirst) => {
        if (isFirst) this.#notify((observer) => observer.onOpen?.());
        this.#tick();
      },
      onResponse: (response, sentAt) => this.#onResponse(response, sentAt),
      onFailure: (error) => {
        this.#why = `: ${error instanceof Error ? error.message : String(error)}`;
        this.#notify((observer) => observer.onFailure?.(error));
        this.#tickBy(this.#streams.reopenAt);
      },
    });
  }

  /**
   * A lease was granted that ends at `endsAt` or later: its time is counted from the request, not from the response.
   */
  granted(id: bigint, endsAt: number): void {
    this.#granted.set(id, endsAt);
    const [oldest] = this.#granted.keys();
    if (this.#granted.size > grantedMax && oldest !== undefined) this.#granted.delete(oldest);
  }

  /** The lease was renewed outside this stream, so its recorded expiry is out of date. */
  forget(id: bigint): void {
    this.#granted.delete(id);
  }

  start(id: bigint, { ttl, signal }: KeepAliveOptions, observer: KeepAliveObserver = {}): KeepAlive {
    const onAbort = (): void => user.stop();
    const onStop = (): void => {
      signal?.removeEventListener("abort", onAbort);
      this.#remove(id, user);
    };
    const user = new KeepAlive(id, onStop, observer, () => this.#checkDeadline(id));
    if (this.#caller.closing.aborted) {
      user.fail(closedError());
      return user;
    }
    if (signal?.aborted === true) {
      user.stop();
      return user;
    }
    signal?.addEventListener("abort", onAbort);
    const renewal = this.#renewals.get(id) ?? this.#begin(id, ttl);
    renewal.users.add(user);
    if (this.#streams.isOpen) observer.onOpen?.();
    this.#tick();
    return user;
  }

  close(error: EtcdError): void {
    for (const { users } of [...this.#renewals.values()]) for (const user of [...users]) user.fail(error);
  }

  #begin(id: bigint, ttl: number | undefined): Renewal {
    const now = this.#caller.clock.now();
    const known = this.#granted.get(id) ?? 0;
    // Past its recorded expiry, the lease exists only if it was renewed elsewhere.
    const endsAt = known > now ? known : ttl === undefined ? undefined : now + ttl * 1000;
    const deadline = endsAt ?? now + this.#dialTimeoutMs + firstResponseMs;
    const renewal: Renewal = {
      id,
      users: new Set(),
      due: now,
      deadline,
      isDeadlineKnown: endsAt !== undefined,
      overdueMs: overdueMsOf(deadline - now),
      renewed: false,
    };
    this.#granted.delete(id);
    if (this.#renewals.size === 0) this.#caller.setBusy(true);
    this.#renewals.set(id, renewal);
    if (endsAt === undefined) this.#askTimeLeft(renewal);
    return renewal;
  }

  /** Queries the remaining TTL of a lease that was granted elsewhere, and may be about to expire. */
  #askTimeLeft(renewal: Renewal): void {
    const { id } = renewal;
    let sentAt = 0;
    const onSend = (nowMs: number): void => {
      sentAt = nowMs;
    };
    this.#caller.unary(lease.leaseTimeToLive, { id }, { repeatable: true, onSend }).then(
      ({ ttl }) => {
        if (renewal.renewed || this.#renewals.get(id) !== renewal) return;
        if (ttl < 0) return this.#lose(renewal, new EtcdError(errorSpecs.leaseNotFound));
        // A TTL of 0 means less than a second.
        renewal.deadline = sentAt + Math.max(1, ttl) * 1000;
        renewal.isDeadlineKnown = true;
        this.#tick();
      },
      // After a failure, the deadline for the first response still applies.
      () => {},
    );
  }

  #remove(id: bigint, user: KeepAlive): void {
    const renewal = this.#renewals.get(id);
    if (renewal === undefined || !renewal.users.delete(user) || renewal.users.size > 0) return;
    this.#renewals.delete(id);
    if (this.#renewals.size > 0) return;
    this.#caller.setBusy(false);
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#streams.close();
  }

  /** Gives the lease up when its deadline has passed. Returns whether it is known to have time left. */
  #checkDeadline(id: bigint): boolean {
    const renewal = this.#renewals.get(id);
    if (renewal === undefined) return false;
    if (renewal.deadline > this.#caller.clock.now()) return renewal.isDeadlineKnown;
    this.#lose(renewal, lostLeaseError(`the lease was not renewed in time${this.#why}`));
    return false;
  }

  /** Sends what is due, gives up what is lost, and sets the timer for whichever comes next. */
  #tick(): void {
    const now = this.#caller.clock.now();
    let next = now + tickMs;
    let isOverdue = false;
    for (const renewal of [...this.#renewals.values()]) {
      const { id, users, due, deadline } = renewal;
      if (deadline <= now) {
        this.#checkDeadline(id);
        continue;
      }
      if (due <= now && this.#streams.send(id)) for (const { observer } of users) observer.onSend?.();
      const overdueAt = (this.#streams.silentSince(id) ?? Number.POSITIVE_INFINITY) + renewal.overdueMs;
      isOverdue ||= overdueAt <= now;
      next = Math.min(next, deadline, due > now ? due : next, overdueAt > now ? overdueAt : next);
    }
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#renewals.size === 0) return;
    if (isOverdue) this.#streams.failOver();
    this.#streams.open();
    this.#tickBy(this.#streams.reopenAt > now ? Math.min(next, this.#streams.reopenAt) : next);
  }

  /** Makes sure that the next tick is no later than `time`. */
  #tickBy(time: number): void {
    if (this.#renewals.size === 0 || (this.#timer !== undefined && this.#timerAt <= time)) return;
    const { clock } = this.#caller;
    this.#timer?.cancel();
    this.#timerAt = time;
    this.#timer = clock.setTimer(Math.max(1, time - clock.now()), () => this.#tick());
  }

  #onResponse(response: LeaseKeepAliveResponse, sentAt: number): void {
    const renewal = this.#renewals.get(response.id);
    if (renewal === undefined) return;
    if (response.ttl <= 0) return this.#lose(renewal, new EtcdError(errorSpecs.leaseNotFound));
    const ttlMs = response.ttl * 1000;
    renewal.renewed = true;
    renewal.isDeadlineKnown = true;
    renewal.overdueMs = overdueMsOf(ttlMs);
    this.#why = "";
    // The server counted from some moment after the request was sent.
    renewal.deadline = sentAt + ttlMs;
    renewal.due = sentAt + ttlMs / 3;
    for (const user of [...renewal.users]) user.answered(response);
    this.#tickBy(renewal.due);
  }

  #notify(what: (observer: KeepAliveObserver) => void): void {
    for (const { users } of this.#renewals.values()) for (const { observer } of users) what(observer);
  }

  #lose(renewal: Renewal, error: EtcdError): void {
    for (const user of [...renewal.users]) user.fail(error);
  }
}

/** No server has said that the lease is gone, but programs recognise any lost lease by this code and reason. */
export function lostLeaseError(message: string): EtcdError {
  const error = new EtcdError({ ...errorSpecs.leaseNotFound, message, outcome: "notDone" }, new Error(message));
  return Object.assign(error, { reason: "leaseNotFound" });
}

function overdueMsOf(ttlMs: number): number {
  return Math.min(silenceMsMax, ttlMs * overdueShare);
}
