/** The connections of one group of a pool. It opens and closes them, and gives each its next request. */

import { PoolGrowth } from "./pool-growth.js";
import {
  type Connection,
  first,
  type Job,
  type Link,
  type PoolClock,
  type PoolRequest,
  poolLimits,
} from "./pool-parts.js";
import { PoolQueue } from "./pool-queue.js";
import { PoolRepeats } from "./pool-repeats.js";

/** What the groups of a pool have in common. */
export interface Groups<C extends Connection, Result> {
  readonly all: Map<string, Group<C, Result>>;
  /** When a connection was last refused, or tried again after that. It is undefined once a new one has responded. */
  refusedAtMs: number | undefined;
  /** Whether new connections are refused, and the requests can wait for one that has responded. */
  areSharing(): boolean;
  /** Gives the requests that wait a connection, or opens one. */
  serve(): void;
}

export class Group<C extends Connection, Result> {
  readonly #clock: PoolClock;
  readonly #groups: Groups<C, Result>;
  readonly #links = new Set<Link<C, Result>>();
  readonly #connecting = new Set<C>();
  /** The last is used first, so that the peer closes those that are not needed. */
  #idle: Link<C, Result>[] = [];
  readonly #queue: PoolQueue<C, Result>;
  readonly #repeats: PoolRepeats<C, Result>;
  readonly #growth = new PoolGrowth();
  #suspects = 0;

  constructor(clock: PoolClock, groups: Groups<C, Result>) {
    this.#clock = clock;
    this.#groups = groups;
    this.#repeats = new PoolRepeats(clock, () => groups.serve());
    this.#queue = new PoolQueue(clock, {
      added: () => {
        if (this.#queue.jobs.size === 1) this.#growth.backlogBegan(clock.now());
        this.#dispatch();
      },
      giveUp: (job, reason) => this.#giveUp(job, reason),
    });
  }

  get handshakes(): number {
    return this.#connecting.size;
  }

  get isEmpty(): boolean {
    const isBusy = this.#links.size > this.#idle.length || this.#queue.jobs.size + this.#connecting.size > 0;
    return !isBusy && !this.#idle.some(({ connection }) => connection.isUsable());
  }

  get hasWorkingConnection(): boolean {
    return [...this.#links].some(({ connection, isNew, isSuspect }) => !isNew && !isSuspect && connection.isUsable());
  }

  get needsConnection(): boolean {
    if (this.#repeats.needsTrial) return true;
    // A few repeats can follow each other on the connection that has just worked.
    const repeats = this.#repeats.due.size - (this.#count > 0 ? poolLimits.initialConnections : 0);
    if (this.#queue.jobs.size + Math.max(0, repeats) <= this.#connecting.size) return false;
    return this.#count < this.#growth.connectionsMax;
  }

  get #nextJob(): Job<C, Result> | undefined {
    return first(this.#repeats.due) ?? first(this.#queue.jobs);
  }

  get #count(): number {
    return this.#links.size - this.#suspects + this.#connecting.size;
  }

  request(request: PoolRequest<C, Result>): Promise<Result> {
    return this.#queue.add(request);
  }

  connect(): void {
    const isTrial = this.#repeats.needsTrial;
    const job = isTrial ? this.#repeats.firstOverdue : this.#nextJob;
    if (job === undefined) throw new Error("a connection is opened for a request");
    if (!isTrial) this.#growth.spendCredit(this.#count);
    let connection: C;
    try {
      connection = job.request.connect();
    } catch (error) {
      return this.#failedToConnect(isTrial, error);
    }
    if (isTrial) this.#repeats.beginTrial(connection);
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
        const job = this.#nextJob;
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
    if (this.#repeats.isTrial(connection)) {
      const job = this.#repeats.firstOverdue;
      if (job !== undefined) return this.#send(link, job);
      this.#repeats.endTrial(connection);
    }
    this.#idle.push(link);
    link.unusedTimer = this.#clock.setTimer(poolLimits.unusedMs, () => {
      this.#idle = this.#idle.filter((other) => other !== link);
      this.#drop(link);
    });
  }

  /** The requests go on waiting if another connection may serve them. */
  #failedToConnect(isTrial: boolean, error: unknown): void {
    if (isTrial) return this.#repeats.postponeTrial();
    this.#growth.dropCredit();
    if (this.#groups.areSharing()) return;
    const failed = this.#links.size > this.#suspects ? [] : [...this.#repeats.due, ...this.#queue.jobs];
    const oldest = this.#nextJob;
    for (const job of failed.length === 0 && oldest !== undefined ? [oldest] : failed) this.#fail(job, error);
  }

  #dispatch(): void {
    for (;;) {
      const job = this.#nextJob;
      if (job === undefined) this.#growth.dropCredit();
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
      this.#repeats.watch(job);
    }
    job.links.add(link);
    link.job = job;
    const ended = (handle: () => void): void => {
      job.links.delete(link);
      link.job = undefined;
      handle();
      this.#repeats.endTrial(link.connection);
      if (job.links.size === 0) job.stopWatching();
      this.#dispatch();
    };
    job.request.send(link.connection).then(
      (result) => ended(() => this.#responded(link, job, { result, sentAtMs, idleMs })),
      (error: unknown) => ended(() => this.#broke(link, job, error)),
    );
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
    const atMs = link.heardAtMs;
    const timed = { atMs, tookMs: atMs - response.sentAtMs, idleMs: this.#idleMs() - response.idleMs };
    this.#growth.earnCredit(timed, { count: this.#count, hasBacklog: this.#queue.jobs.size > 0 });
    if (this.#links.has(link) && link.connection.isUsable()) this.#idle.push(link);
    else this.#drop(link);
    const { caller } = job;
    if (caller === undefined) return;
    job.caller = undefined;
    this.#unqueue(job);
    caller.resolve(response.result);
    if (this.#repeats.isTrial(link.connection)) this.#suspectSilentSince(job.sentAtMs);
    // A repeat that has lost may finish, because its connection works.
    for (const other of job.links) if (other.isSuspect) this.#drop(other);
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
      else this.#repeats.suspect(job);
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
    if (this.#nextJob === undefined && this.#repeats.firstOverdue === undefined) {
      for (const connection of this.#connecting) {
        this.#connecting.delete(connection);
        this.#repeats.endTrial(connection);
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
    this.#queue.remove(job);
    this.#repeats.remove(job);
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
