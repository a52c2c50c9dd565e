/** A queue of jobs, as its producers and operators use it. */

import type { CallOptions } from "../../caller.js";
import type { EtcdClient } from "../../client.js";
import type { WriteOptions } from "../../fence.js";
import { foreign, otherExpiryNames, refuseLateFence } from "../../foreign-options.js";
import type { Loop } from "../../leavable.js";
import { type CheckedOp, compare, fenceRules, noFenceRules, type Op, op } from "../../ops.js";
import { callRules, check, checkKnownOptions, is, type Rules } from "../../options.js";
import { loopCall } from "../../whole-call.js";
import { type Codec, InvalidValueError } from "../codec.js";
import { Entries } from "../entries.js";
import { readKeys } from "../reads.js";
import { delayedTicket, Layout, nameAt, newId, pastOf, wallTimeMs } from "./layout.js";
import { type Job, pauseRule, startWorker, type Worker, type WorkOptions } from "./worker.js";

/** When a job may start. */
export interface EnqueueOptions {
  /** The job starts no sooner than this many milliseconds from now, by the clocks of this process and of the worker. */
  readonly delayMs?: number | undefined;
}

/** The jobs of a queue by their state, at one revision. */
export interface JobCounts {
  /** They wait only for a worker. */
  readonly ready: number;
  /** They wait for the end of their delay, or of the pause before a retry. */
  readonly delayed: number;
  readonly running: number;
  readonly dead: number;
}

/** A job that was given up. It stays until it is retried or discarded. */
export interface DeadLetter<T> {
  readonly id: string;
  /** Undefined if it cannot be decoded. */
  readonly value: T | undefined;
  readonly attempts: number;
  /** The message of its last error. */
  readonly error: string;
}

const jobRules: Rules = {
  ...foreign("delay delaySeconds DelaySeconds startAfter runAt", 'use "delayMs"'),
  ...foreign("attempts retries backoff backoffMs backoffSchedule", 'give "backoffMs" to work'),
  ...foreign("priority lifo", "jobs start in their order; use a queue for each priority"),
  ...foreign("jobId dedupe singletonKey ifRevision", "to enqueue once, use op.enqueue in a commit with a condition"),
  ...foreign(`ttl ${otherExpiryNames}`, "a job stays until it is done"),
  lease: "a job stays until it is done",
  delayMs: pauseRule,
};
const writeRules: Rules = { ...callRules, ...fenceRules };
const enqueueRules: Rules = { ...jobRules, ...writeRules };
const opRules: Rules = { ...jobRules, ...noFenceRules };
/** Dead letters are read with their values, in pages of this many. */
const deadPageLimit = 32;

/** A queue whose jobs each run at least once; made by `Etcd.queue`. Workers get a `T`, and producers give an `Input`. */
export class JobQueue<T, Input = T> {
  /** Operations for `Etcd.commit`. */
  readonly op: {
    /** Adds a job if its branch of the commit is done. */
    enqueue(value: Input, options?: EnqueueOptions): Op;
  } = {
    enqueue: (value, options = {}, third?: unknown) => {
      refuseLateFence("op.enqueue", third);
      // `values.map(op.enqueue)` passes an index and the array.
      return this.#adding(value, Array.isArray(third) ? {} : checkKnownOptions("op.enqueue", options, opRules)).op;
    },
  };
  readonly #client: EtcdClient;
  readonly #layout: Layout;
  readonly #entries: Entries<T>;

  constructor(client: EtcdClient, name: string, codec: Codec<T, Input>) {
    this.#client = client;
    this.#layout = new Layout(check("the name", name, is.name));
    this.#entries = new Entries(this.#layout.key("data"), codec, () => {}, client.clock);
  }

  /** Adds a job, at most once, and resolves with its id. */
  enqueue(value: Input, options?: EnqueueOptions & WriteOptions): Promise<string>;
  async enqueue(value: Input, options: EnqueueOptions & WriteOptions = {}, third?: unknown): Promise<string> {
    refuseLateFence("enqueue", third);
    const { delayMs, signal, timeoutMs, metadata, fence } = checkKnownOptions("enqueue", options, enqueueRules);
    const adding = this.#adding(value, { delayMs });
    await this.#client.kv.txn({ success: [adding.op] }, { signal, timeoutMs, metadata, fence });
    return adding.id;
  }

  /** Starts a worker, which calls `handler` for each job. The job is done when that returns, and is retried when it throws. */
  work(handler: (job: Job<T>) => unknown, options?: WorkOptions<T>): Worker;
  work(handler: (job: Job<T>) => unknown, options: WorkOptions<T> = {}, third?: unknown): Worker {
    refuseLateFence("work", third);
    return startWorker({ client: this.#client, layout: this.#layout, entries: this.#entries }, handler, options);
  }

  /** Counts the jobs by their state. */
  async counts(options: CallOptions = {}): Promise<JobCounts> {
    const layout = this.#layout;
    const { signal, timeoutMs, metadata } = checkKnownOptions("counts", options, callRules);
    const due = layout.key("delayed", nameAt(wallTimeMs(this.#client.clock) + 1));
    const reads = [
      ...(["ready", "delayed", "running", "dead"] as const).map((directory) =>
        op.get(layout.key(directory), { prefix: true, countOnly: true }),
      ),
      op.get(layout.key("delayed"), { rangeEnd: due, countOnly: true }),
    ];
    const { responses } = await this.#client.kv.txn({ success: reads }, { signal, timeoutMs, metadata });
    const [tickets = 0, later = 0, running = 0, dead = 0, overdue = 0] = responses.map(({ response }) =>
      response?.kind === "responseRange" ? response.value.count : 0,
    );
    // A worker whose clock is ahead runs jobs that are not due here yet.
    const ready = Math.max(0, tickets + overdue - running);
    return { ready, delayed: Math.max(0, tickets + later - running - ready), running, dead };
  }

  /** The jobs that were given up, in the order in which they were enqueued. */
  deadLetters(options: CallOptions = {}): Loop<DeadLetter<T>> {
    return loopCall(this.#client.clock, checkKnownOptions("deadLetters", options, callRules), (call) =>
      this.#dead(call),
    );
  }

  /** Enqueues a dead letter again, with all its retries. Resolves with false if there is none with this id. */
  retry(id: string, options: WriteOptions = {}): Promise<boolean> {
    const { name } = delayedTicket(this.#client.clock, id, 0);
    return this.#endDeadLetter("retry", id, op.put(this.#layout.key("delayed", name), ""), options);
  }

  /** Deletes a dead letter. Resolves with false if there is none with this id. */
  discard(id: string, options: WriteOptions = {}): Promise<boolean> {
    return this.#endDeadLetter("discard", id, op.delete(this.#layout.key("data", id)), options);
  }

  #adding(value: Input, { delayMs }: EnqueueOptions): { readonly id: string; readonly op: Op } {
    const { clock } = this.#client;
    const id = newId(clock);
    const { lane, name } = delayMs ? delayedTicket(clock, id, delayMs) : ({ lane: "ready", name: id } as const);
    const { bytes, checking } = this.#entries.encode(id, value);
    const data = this.#layout.key("data", id);
    const put: CheckedOp = { ...op.put(data, bytes), ...(checking && { checking }) };
    // An operation that is committed again must not give a job that still exists a second ticket.
    const success = [put, op.put(this.#layout.key(lane, name), "")];
    return { id, op: op.txn({ compare: [compare.version(data, "=", 0)], success }) };
  }

  async #endDeadLetter(method: string, id: string, next: Op, options: WriteOptions): Promise<boolean> {
    const key = this.#layout.key("dead", check("the id", id, is.string));
    const { signal, timeoutMs, metadata, fence } = checkKnownOptions(method, options, writeRules);
    const txn = { compare: [compare.version(key, ">", 0)], success: [op.delete(key), next] };
    return (await this.#client.kv.txn(txn, { signal, timeoutMs, metadata, fence })).succeeded;
  }

  async *#dead(call: CallOptions): AsyncGenerator<DeadLetter<T>, void, undefined> {
    const layout = this.#layout;
    let revision = 0;
    const pages = this.#client.kv.responses(layout.key("dead"), { ...call, prefix: true, pageLimit: deadPageLimit });
    for await (const { header, kvs } of pages) {
      revision ||= header.revision;
      const ids = kvs.map(({ key }) => layout.nameOf("dead", key));
      const values = await readKeys(
        this.#client,
        ids.map((id) => layout.key("data", id)),
        { revision },
        call,
      );
      for (const [index, { key, value }] of kvs.entries()) {
        const { attempts, error } = pastOf(value);
        const entry = await this.#entries.read(values[index], call).catch((thrown: unknown) => {
          if (!(thrown instanceof InvalidValueError)) throw thrown;
        });
        yield { id: layout.nameOf("dead", key), value: entry?.value, attempts, error };
      }
    }
  }
}
