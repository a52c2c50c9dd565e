/**
 * The connections to one peer, each of which carries one request at a time.
 *
 * A TLS handshake costs as much as many requests. So a request that finds no idle connection takes the next one that
 * becomes free, and the pool grows only while that shortens the wait. See docs/internals/peer-protocol.md.
 *
 * Certificates are checked only when a connection is opened. While new ones are refused, the open ones cannot be replaced,
 * so all groups share them.
 */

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

interface Job<C, Result> {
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

interface Link<C, Result> {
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

/** What the groups of a pool have in common. */
interface Groups<C extends Connection, Result> {
  readonly all: Map<string, Group<C, Result>>;
  /** When a connection was last refused, or tried again after that. It is undefined once a new one has responded. */
  refusedAtMs: number | undefined;
  /** Whether new connections are refused, and the requests can wait for one that has responded. */
  areSharing(): boolean;
  /** Gives the requests that wait a connection, or opens one. */
  serve(): void;
}

export class ConnectionPool<C extends Connection, Result> {
  readonly #clock: PoolClock;
  readonly #groups = new Map<string, Group<C, Result>>();
  readonly #common: Groups<C, Result> = {
    all: this.#groups,
    refusedAtMs: undefined,
    areSharing: () =>
      this.#common.refusedAtMs !== undefined && [...this.#groups.values()].some((group) => group.hasWorkingConnection),
    serve: () => this.#serve(),
  };

  constructor(clock: PoolClock) {
    this.#clock = clock;
  }

  /** Whether it has neither a request nor a connection. */
  get isEmpty(): boolean {
    return [...this.#groups.values()].every((group) => group.isEmpty);
  }

  request(request: PoolRequest<C, Result>): Promise<Result> {
    let group = this.#groups.get(request.group);
    if (group === undefined) {
      group = new Group(this.#clock, this.#common);
      this.#groups.set(request.group, group);
    }
    return group.request(request);
  }

  closeIdle(): void {
    for (const group of this.#groups.values()) group.closeIdle();
  }

  /** The group with the fewest handshakes goes first. */
  #serve(): void {
    const { refusedAtMs = 0, areSharing } = this.#common;
    const isSharing = areSharing();
    if (isSharing) for (const group of this.#groups.values()) group.takeIdleOfOthers();
    if (isSharing && this.#clock.now() - refusedAtMs < poolLimits.refusedMs) return;
    for (;;) {
      let handshakes = 0;
      let next: Group<C, Result> | undefined;
      for (const group of this.#groups.values()) {
        handshakes += group.handshakes;
        if (group.needsConnection && group.handshakes < (next?.handshakes ?? Number.POSITIVE_INFINITY)) next = group;
      }
      if (next === undefined || handshakes >= poolLimits.handshakes) return;
      if (isSharing) this.#common.refusedAtMs = this.#clock.now();
      next.connect();
      if (isSharing) return;
    }
  }
}

class Group<C extends Connection, Result> {
  readonly #clock: PoolClock;
  readonly #groups: Groups<C, Result>;
  readonly #links = new Set<Link<C, Result>>();
  readonly #connecting = new Set<C>();
  /** The last is used first, so that the peer closes those that are not needed. */
  #idle: Link<C, Result>[] = [];
  readonly #waiting = new Set<Job<C, Result>>();
  /** Their connections are suspect. They go before those that wait. */
  readonly #repeats = new Set<Job<C, Result>>();
  /** They have had no response for `repeatAfterMs`. One of them at a time is repeated on a new connection. */
  readonly #overdue = new Set<Job<C, Result>>();
  /** That new connection, until its request has ended. */
  #trial: C | undefined;
  #suspects = 0;
  /** How many more connections the responses have justified. */
  #credit = 0;
  #fastestMs = Number.POSITIVE_INFINITY;
  /** When no request waited, or the fastest response was forgotten, whichever was later. */
  #backlogSinceMs = 0;

  constructor(clock: PoolClock, groups: Groups<C, Result>) {
    this.#clock = clock;
    this.#groups = groups;
  }

  get handshakes(): number {
    return this.#connecting.size;
  }

  get isEmpty(): boolean {
    const isBusy = this.#links.size > this.#idle.length || this.#waiting.size + this.#connecting.size > 0;
    return !isBusy && !this.#idle.some(({ connection }) => connection.isUsable());
  }

  get hasWorkingConnection(): boolean {
    return [...this.#links].some(({ connection, isNew, isSuspect }) => !isNew && !isSuspect && connection.isUsable());
  }

  get needsConnection(): boolean {
    if (this.#needsTrial) return true;
    // A few repeats can follow each other on the connection that has just worked.
    const repeats = this.#repeats.size - (this.#count > 0 ? poolLimits.initialConnections : 0);
    if (this.#waiting.size + Math.max(0, repeats) <= this.#connecting.size) return false;
    return this.#count < (this.#credit >= 1 ? poolLimits.connections : poolLimits.initialConnections);
  }

  get #needsTrial(): boolean {
    return this.#overdue.size > 0 && this.#trial === undefined;
  }

  get #count(): number {
    return this.#links.size - this.#suspects + this.#connecting.size;
  }

  request(request: PoolRequest<C, Result>): Promise<Result> {
    const { signal, timeoutMs } = request;
    if (signal?.aborted === true) return Promise.reject(signal.reason);
    if (this.#waiting.size >= poolLimits.waitingRequests) {
      return Promise.reject(new RangeError(`${this.#waiting.size} requests already wait for a connection`));
    }
    return new Promise((resolve, reject) => {
      const abort = (): void => this.#giveUp(job, signal?.reason);
      const late = (): void => {
        const error = new Error(`no response in ${timeoutMs} ms`);
        reject(error);
        // A request that had to wait keeps its connection for the whole time. Otherwise a slow peer would cost a
        // handshake for each request that is sent shortly before its end.
        const restMs = job.links.size === 0 ? 0 : job.sentAtMs + timeoutMs - this.#clock.now();
        if (restMs < 1) this.#giveUp(job, error);
        else timer = this.#clock.setTimer(restMs, () => this.#giveUp(job, error));
      };
      let timer = timeoutMs > 0 ? this.#clock.setTimer(timeoutMs, late) : undefined;
      signal?.addEventListener("abort", abort);
      const job: Job<C, Result> = {
        ...{ request, links: new Set(), caller: { resolve, reject } },
        ...{ sentAtMs: 0, repeatTimer: undefined, isRepeated: false },
        stopWatching() {
          timer?.cancel();
          signal?.removeEventListener("abort", abort);
        },
      };
      if (this.#waiting.size === 0) this.#backlogSinceMs = this.#clock.now();
      this.#waiting.add(job);
      request.onQueued?.(true);
      this.#dispatch();
    });
  }

  connect(): void {
    const isTrial = this.#needsTrial;
    const job = isTrial ? first(this.#overdue) : (first(this.#repeats) ?? first(this.#waiting));
    if (job === undefined) throw new Error("a connection is opened for a request");
    if (!isTrial && this.#count >= poolLimits.initialConnections) this.#credit--;
    let connection: C;
    try {
      connection = job.request.connect();
    } catch (error) {
      return this.#failedToConnect(isTrial, error);
    }
    if (isTrial) this.#trial = connection;
    this.#connecting.add(connection);
    const timer = this.#clock.setTimer(poolLimits.handshakeMs, () => connection.close());
    const ended = (handle: () => void): void => {
      timer.cancel();
      if (connection.wasRefused === true) this.#groups.refusedAtMs = this.#clock.now();
      if (this.#connecting.delete(connection)) handle();
      this.#dispatch();
    };
    connection.ready.then(
      () => ended(() => this.#connected(connection)),
      (error: unknown) => ended(() => this.#failedToConnect(isTrial, error)),
    );
  }

  closeIdle(): void {
    for (const link of this.#idle.splice(0)) this.#drop(link);
  }

  /** Sends the requests that wait over idle connections of other groups, which then belong to this one. */
  takeIdleOfOthers(): void {
    for (const other of this.#groups.all.values()) {
      for (const link of other.#idle.filter(({ connection, isNew }) => !isNew && connection.isUsable())) {
        const job = first(this.#repeats) ?? first(this.#waiting);
        if (job === undefined) return;
        other.#idle.splice(other.#idle.indexOf(link), 1);
        other.#links.delete(link);
        this.#links.add(link);
        this.#send(link, job);
      }
    }
  }

  #connected(connection: C): void {
    const heardAtMs = this.#clock.now();
    const link: Link<C, Result> = { connection, heardAtMs, isNew: true, isSuspect: false, job: undefined };
    this.#links.add(link);
    if (connection === this.#trial) {
      const job = first(this.#overdue);
      if (job !== undefined) return this.#send(link, job);
      this.#trial = undefined;
    }
    this.#idle.push(link);
    link.unusedTimer = this.#clock.setTimer(poolLimits.unusedMs, () => {
      this.#idle = this.#idle.filter((other) => other !== link);
      this.#drop(link);
    });
  }

  /** The requests go on waiting if another connection may serve them. */
  #failedToConnect(isTrial: boolean, error: unknown): void {
    if (isTrial) {
      this.#trial = undefined;
      for (const job of this.#overdue) this.#repeatLater(job);
      this.#overdue.clear();
      return;
    }
    this.#credit = 0;
    if (this.#groups.areSharing()) return;
    const failed = this.#links.size > this.#suspects ? [] : [...this.#repeats, ...this.#waiting];
    const oldest = first(this.#repeats) ?? first(this.#waiting);
    for (const job of failed.length === 0 && oldest !== undefined ? [oldest] : failed) this.#fail(job, error);
  }

  #dispatch(): void {
    for (;;) {
      const job = first(this.#repeats) ?? first(this.#waiting);
      if (job === undefined) this.#credit = 0;
      const link = job && this.#idle.pop();
      if (job === undefined || link === undefined) break;
      if (link.connection.isUsable()) this.#send(link, job);
      else this.#drop(link);
    }
    this.#groups.serve();
  }

  #send(link: Link<C, Result>, job: Job<C, Result>): void {
    const sentAtMs = this.#clock.now();
    const idleMs = this.#idleMs();
    link.unusedTimer?.cancel();
    this.#unqueue(job);
    if (job.links.size > 0) job.isRepeated = true;
    else {
      job.sentAtMs = sentAtMs;
      this.#repeatLater(job);
    }
    job.links.add(link);
    link.job = job;
    const ended = (handle: () => void): void => {
      job.links.delete(link);
      link.job = undefined;
      handle();
      if (link.connection === this.#trial) this.#trial = undefined;
      if (job.links.size === 0) job.stopWatching();
      this.#dispatch();
    };
    job.request.send(link.connection).then(
      (result) => ended(() => this.#responded(link, job, { result, sentAtMs, idleMs })),
      (error: unknown) => ended(() => this.#broke(link, job, error)),
    );
  }

  #repeatLater(job: Job<C, Result>): void {
    const { repeatAfterMs } = job.request;
    if (repeatAfterMs === undefined) return;
    job.repeatTimer = this.#clock.setTimer(repeatAfterMs, () => {
      this.#overdue.add(job);
      this.#groups.serve();
    });
  }

  #responded(
    link: Link<C, Result>,
    job: Job<C, Result>,
    response: { result: Result; sentAtMs: number; idleMs: number },
  ): void {
    link.heardAtMs = this.#clock.now();
    if (link.isNew) this.#groups.refusedAtMs = undefined;
    link.isNew = false;
    this.#setSuspect(link, false);
    this.#earnCredit(link.heardAtMs - response.sentAtMs, this.#idleMs() - response.idleMs);
    if (this.#links.has(link) && link.connection.isUsable()) this.#idle.push(link);
    else this.#drop(link);
    const { caller } = job;
    if (caller === undefined) return;
    job.caller = undefined;
    this.#unqueue(job);
    caller.resolve(response.result);
    if (link.connection === this.#trial) this.#suspectSilentSince(job.sentAtMs);
    // A repeat that has lost may finish, because its connection works.
    for (const other of job.links) if (other.isSuspect) this.#drop(other);
  }

  /**
   * While responses take less than twice as long as the fastest, their time is mostly the round trip, and another
   * connection adds throughput. When they take longer, the requests queue up at one end, and it would only add a handshake.
   */
  #earnCredit(tookMs: number, idleMs: number): void {
    const nowMs = this.#clock.now();
    if (this.#waiting.size > 0 && nowMs - this.#backlogSinceMs > poolLimits.backlogMsPerConnection * this.#count) {
      this.#backlogSinceMs = nowMs;
      this.#fastestMs = tookMs;
    }
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    const earned = idleMs >= poolLimits.idleShareMin * tookMs ? 1 : 1 / poolLimits.busyResponses;
    if (tookMs <= 2 * this.#fastestMs) this.#credit = Math.min(this.#credit + earned, poolLimits.handshakes);
  }

  #idleMs(): number {
    return this.#clock.idleMs?.() ?? this.#clock.now();
  }

  /** A new connection has responded before an old one. Whatever has ended that one has probably ended the others too. */
  #suspectSilentSince(sinceMs: number): void {
    for (const link of this.#links) {
      if (link.heardAtMs > sinceMs) continue;
      const { job } = link;
      this.#setSuspect(link, true);
      if (job?.caller === undefined) this.#drop(link);
      else if (job.request.repeatAfterMs !== undefined && !job.isRepeated) {
        this.#unqueue(job);
        this.#repeats.add(job);
      }
    }
    this.#idle = this.#idle.filter((link) => this.#links.has(link));
  }

  /** Otherwise each of the idle connections might fail a request of its own. */
  #broke(link: Link<C, Result>, job: Job<C, Result>, error: unknown): void {
    if (link.connection.wasRefused === true) this.#groups.refusedAtMs = this.#clock.now();
    else if (this.#links.has(link)) this.closeIdle();
    this.#drop(link);
    if (job.links.size === 0) this.#fail(job, error);
  }

  #giveUp(job: Job<C, Result>, reason: unknown): void {
    if (job.links.size > 0 && job.request.signal?.aborted !== true) this.closeIdle();
    this.#fail(job, reason);
    if (this.#waiting.size + this.#repeats.size + this.#overdue.size === 0) {
      for (const connection of this.#connecting) {
        this.#connecting.delete(connection);
        if (connection === this.#trial) this.#trial = undefined;
        connection.close();
      }
    }
    this.#dispatch();
  }

  #fail(job: Job<C, Result>, error: unknown): void {
    this.#unqueue(job);
    job.stopWatching();
    job.caller?.reject(error);
    job.caller = undefined;
    for (const link of job.links) this.#drop(link);
  }

  #unqueue(job: Job<C, Result>): void {
    job.repeatTimer?.cancel();
    if (this.#waiting.delete(job)) job.request.onQueued?.(false);
    this.#repeats.delete(job);
    this.#overdue.delete(job);
  }

  #setSuspect(link: Link<C, Result>, isSuspect: boolean): void {
    if (this.#links.has(link)) this.#suspects += Number(isSuspect) - Number(link.isSuspect);
    link.isSuspect = isSuspect;
  }

  #drop(link: Link<C, Result>): void {
    link.unusedTimer?.cancel();
    this.#setSuspect(link, false);
    this.#links.delete(link);
    link.connection.close();
  }
}

function first<Item>(items: Set<Item>): Item | undefined {
  return items.size === 0 ? undefined : items.values().next().value;
}
