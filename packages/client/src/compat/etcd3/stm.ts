/** Software transactions: reads and writes that are committed together, and retried after a conflict. */

import { ComparatorBuilder, DeleteBuilder, type KeyValueService, PutBuilder, SingleRangeBuilder } from "./builder.js";
import type { CallOptions } from "./calls.js";
import { type TwoWay, twoWay } from "./enums.js";
import { STMConflictError } from "./errors.js";
import type {
  IDeleteRangeRequest,
  IDeleteRangeResponse,
  IPutRequest,
  IPutResponse,
  IRangeRequest,
  IRangeResponse,
  IRequestOp,
  KVClient,
} from "./gen/rpc.js";
import { noPrefix, type Prefix, zeroKey } from "./keys.js";

/**
 * - `SerializableSnapshot`: all reads are of one revision, and nothing read or written was changed since;
 * - `Serializable`: all reads are of one revision, and nothing read was changed since;
 * - `RepeatableReads`: a key read twice is the same, and nothing read was changed since;
 * - `ReadCommitted`: nothing is checked.
 */
export const Isolation: TwoWay<{ SerializableSnapshot: 0; Serializable: 1; RepeatableReads: 2; ReadCommitted: 3 }> =
  twoWay({ SerializableSnapshot: 0, Serializable: 1, RepeatableReads: 2, ReadCommitted: 3 });
export type Isolation = (typeof Isolation)[keyof typeof Isolation];

/** How a software transaction is kept apart from others, and how often it is tried. */
export interface ISTMOptions {
  /** Further attempts after a conflict. Default 3. */
  retries: number;
  /** Keys that will be read: they are fetched at once. */
  prefetch: string[];
  /** Default `SerializableSnapshot`. */
  isolation: Isolation;
  /** These options apply to the commit. */
  callOptions?: CallOptions | undefined;
}

/** Runs functions as software transactions. Within one, only what is read and written through it counts. */
export class SoftwareTransaction {
  readonly #options: ISTMOptions;
  readonly #namespace: Prefix;
  readonly #kv: KVClient;
  #attempt: Attempt;
  #isActive = false;

  constructor(options: ISTMOptions, namespace: Prefix, kv: KVClient) {
    this.#options = options;
    this.#namespace = namespace;
    this.#kv = kv;
    this.#attempt = new Attempt(kv, options.isolation);
  }

  /**
   * Runs the function until it commits; rejects with `STMConflictError` when it met a conflict each time. One call after the
   * other: transactions that run at the same time need an object each.
   */
  async transact<T>(fn: (tx: this) => T | PromiseLike<T>): Promise<T> {
    if (this.#isActive) throw new Error("another transact() call is active: use stm() for each transaction");
    this.#isActive = true;
    try {
      return await this.#run(fn);
    } finally {
      this.#isActive = false;
    }
  }

  async #run<T>(fn: (tx: this) => T | PromiseLike<T>): Promise<T> {
    for (let conflicts = 0; conflicts <= this.#options.retries; conflicts++) {
      this.#attempt = new Attempt(this.#kv, this.#options.isolation);
      for (const key of this.#options.prefetch) this.get(key).catch(() => {});
      const result = await fn(this);
      if (await this.#attempt.commit(this.#options.callOptions)) return result;
    }
    throw new STMConflictError();
  }

  /** Reads a key as of the transaction, its own writes included. */
  get(key: string | Buffer): SingleRangeBuilder {
    return new SingleRangeBuilder(this.#attempt, this.#namespace, key);
  }

  /** Writes a key when the transaction commits. */
  put(key: string | Buffer): PutBuilder {
    return new PutBuilder(this.#attempt, this.#namespace, key);
  }

  /** Deletes keys when the transaction commits. */
  delete(): DeleteBuilder {
    return new DeleteBuilder(this.#attempt, this.#namespace);
  }
}

interface Write {
  readonly key: Buffer;
  /** It is undefined for a single key. */
  readonly end: Buffer | undefined;
  /** It is undefined for a deletion. */
  readonly value: Buffer | undefined;
  readonly op: IRequestOp;
}

const readOptions = [
  "revision",
  "range_end",
  "min_mod_revision",
  "max_mod_revision",
  "min_create_revision",
  "max_create_revision",
] as const;

class Attempt implements KeyValueService {
  readonly #kv: KVClient;
  readonly #isolation: Isolation;
  /** The reads are indexed by their key as a latin1 string. */
  readonly #reads: Map<string, { readonly key: Buffer; readonly response: Promise<IRangeResponse> }> = new Map();
  #writes: Write[] = [];
  /** The first read, whose revision is that of all others where they must be of one. */
  #first: Promise<IRangeResponse> | undefined;

  constructor(kv: KVClient, isolation: Isolation) {
    this.#kv = kv;
    this.#isolation = isolation;
  }

  range(request: IRangeRequest): Promise<IRangeResponse> {
    refuse("read", request, readOptions);
    const { key = Buffer.alloc(0) } = request;
    const write = this.#writes.findLast((one) => covers(one, key));
    if (write !== undefined && !isTouch(write)) return Promise.resolve(responseOf(write, key));
    if (this.#isolation === Isolation.ReadCommitted) return this.#read(key);
    const name = key.toString("latin1");
    const response = this.#reads.get(name)?.response ?? this.#read(key);
    this.#reads.set(name, { key, response });
    return response;
  }

  /** The response is empty, because the write happens only at the commit. */
  put(request: IPutRequest): Promise<IPutResponse> {
    refuse("put", request, ["lease", "prev_kv"]);
    const { key } = keyOf(request);
    // What the transaction writes or deletes anyway stays as it is when it is touched.
    if (request.ignore_value === true && this.#writes.some((write) => covers(write, key)))
      return Promise.resolve({} as IPutResponse);
    this.#add({ ...keyOf(request), end: undefined, value: request.value, op: { request_put: request } });
    return Promise.resolve({} as IPutResponse);
  }

  deleteRange(request: IDeleteRangeRequest): Promise<IDeleteRangeResponse> {
    refuse("delete", request, ["prev_kv"]);
    const end = request.range_end?.length === 0 ? undefined : request.range_end;
    this.#add({ ...keyOf(request), end, value: undefined, op: { request_delete_range: request } });
    return Promise.resolve({ deleted: "1", prev_kvs: [] } as unknown as IDeleteRangeResponse);
  }

  /** Resolves with false when there was a conflict. */
  async commit(options: CallOptions | undefined): Promise<boolean> {
    const transaction = new ComparatorBuilder(this.#kv, noPrefix).options(options);
    if (this.#isolation !== Isolation.ReadCommitted) {
      for (const { key, response } of this.#reads.values())
        transaction.and(key, "Mod", "==", (await response).kvs[0]?.mod_revision ?? 0);
    }
    // A transaction that has read nothing cannot conflict.
    if (this.#isolation === Isolation.SerializableSnapshot && this.#first !== undefined) {
      const next = BigInt((await this.#first).header.revision) + 1n;
      for (const { key, end } of this.#writes) {
        if (end !== undefined)
          throw new Error(
            "You cannot delete ranges in the SerializableSnapshot isolation level: others may have changed them",
          );
        transaction.and(key, "Mod", "<", String(next));
      }
    }
    const { succeeded } = await transaction.then(...this.#writes.map(({ op }) => op)).commit();
    return succeeded;
  }

  #read(key: Buffer): Promise<IRangeResponse> {
    if (this.#isolation === Isolation.ReadCommitted || this.#isolation === Isolation.RepeatableReads)
      return this.#kv.range({ key, serializable: true });
    if (this.#first === undefined) {
      this.#first = this.#kv.range({ key });
      return this.#first;
    }
    return this.#first.then(({ header }) => this.#kv.range({ key, serializable: true, revision: header.revision }));
  }

  /** Replaces earlier writes of the same key, because a transaction may write a key only once. */
  #add(write: Write): void {
    if (write.end === undefined)
      this.#writes = this.#writes.filter(({ key, end }) => end !== undefined || !key.equals(write.key));
    this.#writes.push(write);
  }
}

function keyOf({ key = Buffer.alloc(0) }: { key?: Buffer | undefined }): { readonly key: Buffer } {
  return { key };
}

function covers({ key: start, end }: Write, key: Buffer): boolean {
  if (end === undefined) return start.equals(key);
  return start.compare(key) <= 0 && (end.equals(zeroKey) || end.compare(key) > 0);
}

/** The key keeps the value that it has. */
function isTouch({ op }: Write): boolean {
  return op.request_put?.ignore_value === true;
}

/** The response to a read of a key whose write is still buffered. */
function responseOf({ value }: Write, key: Buffer): IRangeResponse {
  const kvs = value === undefined ? [] : [{ key, value }];
  return { kvs, more: false, count: String(kvs.length) } as unknown as IRangeResponse;
}

function refuse<T>(what: string, request: T, options: readonly (keyof T)[]): void {
  const given = options.find((name) => request[name] !== undefined);
  if (given !== undefined)
    throw new Error(`"${String(given)}" is not supported in ${what} requests within STM transactions`);
}
