/** Takes the jobs of a queue in their order, and runs a limited number at once, all under one lease. */

import { setMaxListeners } from "node:events";
import { inspect, types } from "node:util";
import { isEtcdError } from "@etcd-ts/api";
import { Bounds, bounded } from "../../bounds.js";
import type { CallOptions } from "../../caller.js";
import type { EtcdClient } from "../../client.js";
import { ConcurrencyError } from "../../concurrency/errors.js";
import { endOf, fenceOf } from "../../fence.js";
import { foreign } from "../../foreign-options.js";
import { type Compare, fenceRules, type Op, op } from "../../ops.js";
import { callRules, check, checkKnownOptions, is, type Rule, type Rules } from "../../options.js";
import { aborted, backOff, isRateLimited, persistently } from "../../persist.js";
import { isTransient } from "../../retry.js";
import { sharedMetadata } from "../../whole-call.js";
import type { Entries } from "../entries.js";
import { holdRules, isLeaseLost } from "../held.js";
import { holdLease, type Lease } from "../lease.js";
import { type LeaseHandle, leaseHandle, waitAtMost } from "../release.js";
import { Backlog } from "./backlog.js";
import { type Claim, claimFirst, claimOf, endClaim, giveBack, isClaimed, watchClaim } from "./claims.js";
import { delayedTicket, idOf, type Layout, newId, type Past } from "./layout.js";

/** One attempt at a job. Passed as the options of a write, it fences that write, as a lock does. */
export interface Job<T> {
  /** It is the same in every attempt, so it can serve as an idempotency key for other systems. */
  readonly id: string;
  readonly value: T;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  /** Aborted when another worker may get the job: this one has lost its lease or its claim, or its `close` has timed out. */
  readonly signal: AbortSignal;
  /** A condition that holds while no other worker can have the job. */
  readonly fence: Compare;
  /** Whether this worker still has the job, as far as it can know. Checks the clock, so it is right after a pause too. */
  isHeld(): boolean;
}

/** The options of `JobQueue.work`. */
export interface WorkOptions<T = unknown> extends Pick<CallOptions, "metadata"> {
  /** The most jobs that this worker runs at once. Default 1. */
  readonly concurrency?: number | undefined;
  /** The pause before each retry of a job that has failed. After the last, it becomes a dead letter. Default 1, 5, 30 and 120 s. */
  readonly backoffMs?: readonly number[] | undefined;
  /** The seconds after which others get the jobs of this worker when its process is gone. Default 10. */
  readonly ttl?: number | undefined;
  /** Gets what a job has failed with, and refusals such as a missing permission. The worker goes on. Default: a process warning. */
  readonly onError?: ((error: unknown, job?: Job<T>) => void) | undefined;
  /** Closes the worker. */
  readonly signal?: CallOptions["signal"];
  /** The worker takes jobs only while this holds, and then closes. A lock or a term can be passed in the place of the options. */
  readonly fence?: Compare | undefined;
}

/** A worker that is running; made by `JobQueue.work`. It keeps the process alive until it is closed. */
export interface Worker extends AsyncDisposable {
  /**
   * Takes no more jobs, and waits for those that run. After `timeoutMs`, 30 seconds by default, it aborts their signals and
   * gives them to other workers. It never rejects.
   */
  close(options?: { readonly timeoutMs?: number | undefined }): Promise<void>;
}

const defaultBackoffMs = [1_000, 5_000, 30_000, 120_000];
const defaultCloseMs = 30_000;
/** The time for giving jobs back and revoking the lease, which would otherwise expire. */
const releaseMs = 1_000;
/** A job is given up when this many workers were lost while they ran it, because it may be what ends them. */
const lossesMax = 10;
/** Each candidate of a claim uses three of the server's `--max-txn-ops`, which is 128 by default. */
const candidatesMax = 40;
const candidatesMin = 2;
const errorLengthMax = 1_000;
const wakeJitterMs = 10;

/** A pause is at most 100 years, so that its end is a safe integer in microseconds. */
export const pauseRule: Rule = {
  ...is.number,
  expected: "milliseconds between 0 and 100 years",
  accepts: (value) => typeof value === "number" && value >= 0 && value <= 100 * 365 * 86_400_000,
};
const workRules: Rules = {
  ...holdRules,
  ...callRules,
  ...fenceRules,
  ...foreign(
    "attempts retries retryLimit maxAttempts maxRetries backoff backoffSchedule retryDelay",
    'use "backoffMs", an array with the pause before each retry',
  ),
  ...foreign("lockDuration visibilityTimeout", 'use "ttl", in seconds'),
  ...foreign("limit parallel batchSize prefetch", 'use "concurrency"'),
  lease: 'it has a lease of its own, whose seconds are "ttl"',
  timeoutMs: "to limit a job, use AbortSignal.timeout in its handler",
  ttl: is.positive,
  concurrency: is.positive,
  backoffMs: {
    expected: `an array of ${pauseRule.expected}`,
    accepts: (value) => Array.isArray(value) && value.every(pauseRule.accepts),
  },
  onError: is.function,
};
const closeRules: Rules = { timeoutMs: is.number };

export interface WorkerParts<T> {
  readonly client: EtcdClient;
  readonly layout: Layout;
  readonly entries: Entries<T>;
}

export function startWorker<T>(
  parts: WorkerParts<T>,
  handler: (job: Job<T>) => unknown,
  options: WorkOptions<T>,
): Worker {
  const worker = new QueueWorker(parts, handler, options);
  worker.start();
  return worker;
}

class QueueWorker<T> implements Worker {
  readonly #parts: WorkerParts<T>;
  readonly #handler: (job: Job<T>) => unknown;
  readonly #options: WorkOptions<T>;
  readonly #backlog: Backlog;
  /** Ends when no more jobs are taken. */
  readonly #taking: Bounds;
  /** The jobs that run, also those that are lost and whose handlers have not returned. */
  readonly #running: Map<Claim, { readonly held: Bounds; readonly done: Promise<void> }> = new Map();
  #lease: Lease | undefined;
  #candidateCount: number = candidatesMin;
  #candidatesMax: number = candidatesMax;
  #onJobEnded: () => void = () => {};
  #lastRefusal = "";
  #loop: Promise<void> = Promise.resolve();
  /** Set when `close` has stopped waiting for jobs. */
  #leaving: Promise<void> | undefined;
  /** The jobs that `close` gives back. */
  readonly #unfinished: Claim[] = [];

  constructor(parts: WorkerParts<T>, handler: (job: Job<T>) => unknown, given: WorkOptions<T>) {
    const options = checkKnownOptions("work", given, workRules);
    this.#parts = parts;
    this.#handler = check("the handler of work", handler, is.function);
    this.#options = { ...options, metadata: sharedMetadata(options.metadata) };
    this.#backlog = new Backlog(parts.client, parts.layout);
    this.#taking = new Bounds(parts.client.clock, {});
  }

  start(): void {
    const { scope, closing } = this.#parts.client;
    const fenceEnded = this.#options.fence ? endOf(this.#options.fence) : undefined;
    for (const signal of [scope, closing, fenceEnded]) if (signal !== undefined) setMaxListeners(0, signal);
    this.#loop = this.#takeJobs();
    const closeOn = (signal: CallOptions["signal"], timeoutMs?: number): void =>
      signal && this.#taking.endWith(signal, () => void this.close({ timeoutMs }));
    closeOn(this.#options.signal);
    closeOn(fenceEnded);
    closeOn(scope, 0);
    closeOn(closing, 0);
  }

  async close(options: { readonly timeoutMs?: number | undefined } = {}): Promise<void> {
    // `process.on("SIGTERM", close)` passes the name of the signal.
    const { timeoutMs = defaultCloseMs } =
      typeof options === "string" ? {} : checkKnownOptions("close", options, closeRules);
    this.#taking.end();
    const finished = this.#loop.then(() => Promise.all([...this.#running.values()].map(({ done }) => done)));
    await waitAtMost(this.#parts.client.clock, finished, { timeoutMs });
    this.#leaving ??= this.#leave();
    await this.#leaving;
  }

  /** Gives the jobs back before it revokes the lease, because a claim that ends with its lease counts as a loss. */
  async #leave(): Promise<void> {
    const { client, layout } = this.#parts;
    const deadline = client.clock.now() + releaseMs;
    const left = (): { readonly timeoutMs: number } => ({ timeoutMs: Math.max(1, deadline - client.clock.now()) });
    this.#taking.close();
    for (const [claim, { held }] of this.#running) {
      if (!held.signal.aborted) this.#unfinished.push(claim);
      held.end(new ConcurrencyError("ownershipLost", "the worker was closed"));
    }
    // A claim may be on its way.
    await waitAtMost(client.clock, this.#loop, left());
    const call = { ...left(), metadata: this.#options.metadata, idempotent: true };
    await Promise.allSettled(this.#unfinished.map((claim) => client.kv.txn(giveBack(layout, claim), call)));
    await waitAtMost(client.clock, Promise.resolve(this.#lease?.release({ timeoutMs: releaseMs })), left());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get [leaseHandle](): LeaseHandle | null {
    return handleIn(this.#lease) ?? null;
  }

  /** Runs until the worker is closed. Never rejects. */
  async #takeJobs(): Promise<void> {
    const { client } = this.#parts;
    const { concurrency = 1, ttl, metadata } = this.#options;
    const { signal } = this.#taking;
    // The caller gets the worker first, and may close it at once.
    await Promise.resolve();
    for (let failures = 0; !signal.aborted;) {
      try {
        if (this.#running.size >= concurrency) await this.#jobEnded();
        else if (this.#lease?.isHeld() === true) await this.#takeOne(this.#lease);
        else {
          // A lease that is lost only by this process's clock still holds its claims.
          void this.#lease?.release();
          this.#lease = await holdLease(client, { ttl, metadata, signal });
          setMaxListeners(0, this.#lease.signal);
          this.#backlog.rewind();
        }
        failures = 0;
      } catch (error) {
        if (signal.aborted || client.closing.aborted) return;
        if (error instanceof ConcurrencyError && error.reason === "ownershipLost") return void this.close();
        if (isLeaseLost(error)) handleIn(this.#lease)?.revoked();
        else this.#reportRefusal(error);
        // A claim may have been applied all the same, which the next read shows.
        this.#backlog.rewind();
        await backOff(client, failures++, signal).catch(() => {});
      }
    }
  }

  #jobEnded(): Promise<void> {
    return bounded(this.#parts.client.clock, { signal: this.#taking.signal }, (bounds) => {
      this.#onJobEnded = () => bounds.end();
      return aborted(bounds.signal);
    });
  }

  /** Starts one job, or finds that others have taken the candidates, or waits for more. */
  async #takeOne(lease: Lease): Promise<void> {
    const { client, layout } = this.#parts;
    const call = { signal: this.#taking.signal, metadata: this.#options.metadata };
    const busyNames = (): Set<string> =>
      new Set([...this.#running].flatMap(([{ ticket }, { held }]) => (held.signal.aborted ? [] : ticket.name)));
    const candidates = await this.#backlog.next(this.#candidateCount, { lease: lease.id, busyNames }, call);
    if (call.signal.aborted) return;
    if (candidates.length === 0) {
      await this.#backlog.wait(call);
      // An interrupted watch returns at once, and many idle workers wake for the same job.
      return client.sleep(client.clock.random() * wakeJitterMs, call.signal);
    }
    // A `close` waits for this claim and its job. Giving the claim up would count as the loss of a worker.
    const claiming = { ...call, signal: lease.signal, fence: this.#options.fence };
    const token = newId(client.clock);
    const response = await client.kv
      .txn(claimFirst(layout, candidates, lease.id, token), claiming)
      .catch((error: unknown) => {
        if (!isEtcdError(error) || error.reason !== "tooManyOps" || candidates.length === 1) throw error;
        this.#candidatesMax = this.#candidateCount = Math.ceil(candidates.length / 2);
      });
    if (response === undefined) return;
    const taken = claimOf(response, candidates, token);
    this.#backlog.drop(taken === undefined ? candidates.length : taken.index + 1);
    // About as many jobs will be taken by others before the next claim as were before this one.
    const wanted =
      taken === undefined ? candidatesMax : Math.max(2 * taken.index + candidatesMin, this.#candidateCount - 1);
    this.#candidateCount = Math.min(wanted, this.#candidatesMax);
    // The response may have waited in a socket while this process was paused.
    if (taken === undefined || !lease.isHeld()) return;
    if (this.#leaving !== undefined) return void this.#unfinished.push(taken.claim);
    // After a restore, this worker can get a job that it is still running.
    for (const [{ ticket }, { held }] of this.#running)
      if (ticket.name === taken.claim.ticket.name) held.end(claimLostError());
    const held = new Bounds(client.clock, { signal: lease.signal });
    const done = this.#run(taken.claim, held, lease).finally(() => {
      held.close();
      this.#running.delete(taken.claim);
      this.#onJobEnded();
    });
    this.#running.set(taken.claim, { held, done });
  }

  /** Never rejects. */
  async #run(claim: Claim, held: Bounds, lease: Lease): Promise<void> {
    const { client, layout } = this.#parts;
    const { signal } = held;
    const { metadata } = this.#options;
    const stopWatching = watchClaim(client, layout, claim, { signal, metadata }, () => held.end(claimLostError()));
    const next = await this.#attempt(claim, held, lease);
    stopWatching();
    // A handler may return early because of its signal, so the job does not count as done then.
    if (next === undefined || signal.aborted) return;
    const end = (): Promise<unknown> =>
      client.kv.txn(endClaim(layout, claim, next), { signal, metadata, idempotent: true });
    await persistently(client, signal, end, (error) => {
      if (!signal.aborted && !client.closing.aborted) this.#reportRefusal(error);
      return true;
    }).catch(() => {});
  }

  /** Resolves with what becomes of the job, or with undefined if this worker has lost it. */
  async #attempt(claim: Claim, held: Bounds, lease: Lease): Promise<Op | undefined> {
    const { ticket, data, past } = claim;
    const { client, layout, entries } = this.#parts;
    const [id, { signal }] = [idOf(ticket), held];
    const giveUp = (record: Past): Op => op.put(layout.key("dead", id), JSON.stringify(record));
    let job: Job<T> | undefined;
    if (past.losses >= lossesMax) {
      const error = `${lossesMax} workers were lost while they ran the job`;
      this.#report(new Error(`${error} ${id}`));
      return giveUp({ ...past, error });
    }
    try {
      const entry = await entries.read(data, { signal, timeoutMs: client.timeoutMs });
      if (entry === undefined)
        throw new Error(`the value of the job is missing from ${JSON.stringify(layout.key("data", id))}`);
      const origin = {
        client: client.kv,
        clusterId: undefined,
        ended: signal,
        onFailed: (error: Error) => held.end(error),
      };
      const fence = fenceOf(isClaimed(layout, claim), origin);
      const isHeld = (): boolean => lease.isHeld() && !signal.aborted && this.#running.has(claim);
      job = {
        id,
        value: entry.value,
        attempt: past.attempts + 1,
        signal,
        fence,
        isHeld,
        ...{ [leaseHandle]: handleIn(lease) },
      };
      await this.#handler(job);
      return op.delete(layout.key("data", id));
    } catch (error) {
      if (signal.aborted) return undefined;
      this.#report(error, job);
      const record = { ...past, attempts: past.attempts + 1, failures: past.failures + 1, error: messageOf(error) };
      const pauseMs = (this.#options.backoffMs ?? defaultBackoffMs)[past.failures];
      if (pauseMs === undefined) return giveUp(record);
      // The name must differ from that of the ticket that is deleted in the same transaction.
      const { name } = delayedTicket(client.clock, id, pauseMs);
      const other = name === ticket.name ? delayedTicket(client.clock, id, pauseMs + 1).name : name;
      return op.put(layout.key("delayed", other), JSON.stringify(record));
    }
  }

  /** An outage passes in silence, and a refusal that is repeated is reported once. */
  #reportRefusal(error: unknown): void {
    if (isTransient(error) || isRateLimited(error) || messageOf(error) === this.#lastRefusal) return;
    this.#lastRefusal = messageOf(error);
    this.#report(error);
  }

  #report(error: unknown, job?: Job<T>): void {
    const where = `${job === undefined ? "a worker" : `job ${job.id}`} of ${JSON.stringify(this.#parts.layout.name)}`;
    const warn = (cause: unknown): void => process.emitWarning(`${where}: ${messageOf(cause)}`, "EtcdQueueWarning");
    const { onError = warn } = this.#options;
    (async () => onError(error, job))().catch(warn);
  }
}

function claimLostError(): ConcurrencyError {
  return new ConcurrencyError("ownershipLost", "the claim of the job is gone");
}

function handleIn(lease: Lease | undefined): LeaseHandle | undefined {
  return (lease as { readonly [leaseHandle]?: LeaseHandle } | undefined)?.[leaseHandle];
}

function messageOf(error: unknown): string {
  const text =
    types.isNativeError(error) || error instanceof Error
      ? error.message
      : typeof error === "string"
        ? error
        : inspect(error);
  return String(text).slice(0, errorLengthMax);
}
