/** Requests that are built by their methods, and made when they are awaited. */

import type { CallOptions } from "./calls.js";
import {
  CompareResult,
  CompareTarget,
  type ICompare,
  type IDeleteRangeRequest,
  type IDeleteRangeResponse,
  type IKeyValue,
  type IPutRequest,
  type IPutResponse,
  type IRangeRequest,
  type IRangeResponse,
  type IRequestOp,
  type IResponseHeader,
  type ITxnResponse,
  type KVClient,
  SortOrder,
  SortTarget,
} from "./gen/rpc.js";
import { type Prefix, toBuffer } from "./keys.js";
import { type Rangable, Range } from "./range.js";

/** What builders do their requests with: the client, or a software transaction. */
export type KeyValueService = Pick<KVClient, "range" | "put" | "deleteRange">;

/** An operation that can be part of a transaction. */
export interface IOperation {
  /** The operation as it is sent within a transaction. */
  op(): Promise<IRequestOp>;
}

export const comparator: Readonly<Record<"==" | "===" | ">" | "<" | "!=" | "!==", CompareResult>> = {
  "==": CompareResult.Equal,
  "===": CompareResult.Equal,
  ">": CompareResult.Greater,
  "<": CompareResult.Less,
  "!=": CompareResult.NotEqual,
  "!==": CompareResult.NotEqual,
};

/** The field of a comparison that holds what is compared with. */
export const compareTarget: Readonly<Record<keyof typeof CompareTarget, keyof ICompare>> = {
  Value: "value",
  Version: "version",
  Create: "create_revision",
  Mod: "mod_revision",
  Lease: "lease",
};

/** Checks an argument for plain JavaScript callers. */
function assertOneOf(allowed: object, value: string, where: string): void {
  if (Object.hasOwn(allowed, value)) return;
  const names = Object.keys(allowed).filter((name) => !/^\d/.test(name));
  throw new Error(`Unexpected "${value}" in ${where}. Possible values are: "${names.join('" "')}"`);
}

/** Makes its request when it is awaited, each time again. */
abstract class Awaitable<T> implements PromiseLike<T> {
  protected abstract run(): Promise<T>;

  then<R = T, E = never>(
    onFulfilled?: ((value: T) => R | PromiseLike<R>) | null,
    // biome-ignore lint/suspicious/noExplicitAny: as in Promise.
    onRejected?: ((reason: any) => E | PromiseLike<E>) | null,
  ): Promise<R | E> {
    return this.run().then(onFulfilled, onRejected);
  }

  /** Makes the request, and handles its failure. */
  // biome-ignore lint/suspicious/noExplicitAny: as in Promise.
  catch<E = never>(onRejected?: ((reason: any) => E | PromiseLike<E>) | null): Promise<T | E> {
    return this.run().catch(onRejected);
  }
}

/** What single and multiple reads have in common. */
export abstract class RangeBuilder<T> extends Awaitable<T> implements IOperation {
  protected readonly kv: KeyValueService;
  protected readonly namespace: Prefix;
  protected readonly request: IRangeRequest = {};
  protected callOptions: CallOptions | undefined;

  constructor(kv: KeyValueService, namespace: Prefix) {
    super();
    this.kv = kv;
    this.namespace = namespace;
  }

  /** Reads as of this revision. */
  revision(revision: number | string): this {
    this.request.revision = revision;
    return this;
  }

  /** Reads the contacted member's local state, which may be stale, without confirming it with a quorum. */
  serializable(serializable: boolean): this {
    this.request.serializable = serializable;
    return this;
  }

  /** Leaves out keys that were last changed before this revision. */
  minModRevision(revision: number | string): this {
    this.request.min_mod_revision = revision;
    return this;
  }

  /** Leaves out keys that were changed after this revision. */
  maxModRevision(revision: number | string): this {
    this.request.max_mod_revision = revision;
    return this;
  }

  /** Leaves out keys that were created before this revision. */
  minCreateRevision(revision: number | string): this {
    this.request.min_create_revision = revision;
    return this;
  }

  /** Leaves out keys that were created after this revision. */
  maxCreateRevision(revision: number | string): this {
    this.request.max_create_revision = revision;
    return this;
  }

  /** Options of the call itself, such as its deadline. */
  options(options: CallOptions | undefined): this {
    this.callOptions = options;
    return this;
  }

  /** The read as an operation of a transaction. */
  op(): Promise<IRequestOp> {
    return Promise.resolve({ request_range: this.namespace.request(this.request) });
  }
}

/** Reads one key. */
export class SingleRangeBuilder extends RangeBuilder<string | null> {
  constructor(kv: KeyValueService, namespace: Prefix, key: string | Buffer) {
    super(kv, namespace);
    this.request.key = toBuffer(key);
    this.request.limit = 1;
  }

  /** The value, parsed as JSON; null when there is no such key. */
  async json(): Promise<unknown> {
    const text = await this.string();
    return text === null ? null : JSON.parse(text);
  }

  /** The value as text; null when there is no such key. */
  async string(encoding: BufferEncoding = "utf8"): Promise<string | null> {
    const value = await this.buffer();
    return value === null ? null : value.toString(encoding);
  }

  /** NaN when the value is not a number. */
  async number(): Promise<number | null> {
    const text = await this.string();
    return text === null ? null : Number(text);
  }

  /** The value as it is; null when there is no such key. */
  async buffer(): Promise<Buffer | null> {
    return (await this.exec()).kvs[0]?.value ?? null;
  }

  /** Whether there is such a key; its value is not read. */
  async exists(): Promise<boolean> {
    this.request.keys_only = true;
    return (await this.exec()).count !== "0";
  }

  /** Sends the request, and resolves with the whole response. */
  exec(): Promise<IRangeResponse> {
    return this.kv.range(this.namespace.request(this.request), this.callOptions);
  }

  protected run(): Promise<string | null> {
    return this.string();
  }
}

/** Reads many keys; all of the namespace unless told which. */
export class MultiRangeBuilder extends RangeBuilder<{ [key: string]: string }> {
  constructor(kv: KeyValueService, namespace: Prefix) {
    super(kv, namespace);
    this.all();
  }

  /** Reads the keys that start with this. */
  prefix(value: string | Buffer): this {
    return this.inRange(Range.prefix(value));
  }

  /** Reads the keys of this range. */
  inRange(r: Rangable): this {
    const { start, end } = Range.from(r);
    Object.assign(this.request, { key: start, range_end: end });
    return this;
  }

  /** Reads all keys of the namespace, which is the default. */
  all(): this {
    return this.prefix("");
  }

  /** Returns at most this many keys; 0 means no limit. */
  limit(count: number): this {
    this.request.limit = Number.isFinite(count) ? count : 0;
    return this;
  }

  /** The order in which the keys are returned. */
  sort(target: keyof typeof SortTarget, order: keyof typeof SortOrder): this {
    assertOneOf(SortTarget, target, "sort order in client.get().sort(...)");
    assertOneOf(SortOrder, order, "sort order in client.get().sort(...)");
    this.request.sort_target = SortTarget[target];
    this.request.sort_order = SortOrder[order];
    return this;
  }

  /** How many keys there are; `limit` does not count. */
  async count(): Promise<number> {
    this.request.count_only = true;
    return Number((await this.exec()).count);
  }

  /** The keys alone, as text. */
  async keys(encoding: BufferEncoding = "utf8"): Promise<string[]> {
    return (await this.keyBuffers()).map((key) => key.toString(encoding));
  }

  /** The keys alone, as they are. */
  async keyBuffers(): Promise<Buffer[]> {
    this.request.keys_only = true;
    return (await this.exec()).kvs.map(({ key }) => key);
  }

  /** Values by key, parsed as JSON. Rejects if one is not valid JSON. */
  json(): Promise<{ [key: string]: unknown }> {
    return this.#values((value) => JSON.parse(value.toString()) as unknown);
  }

  /** Values by key, as text. */
  strings(encoding: BufferEncoding = "utf8"): Promise<{ [key: string]: string }> {
    return this.#values((value) => value.toString(encoding));
  }

  /** Values by key; NaN for one that is not a number. */
  numbers(): Promise<{ [key: string]: number }> {
    return this.#values((value) => Number(value.toString()));
  }

  /** Values by key, as they are. */
  buffers(): Promise<{ [key: string]: Buffer }> {
    return this.#values((value) => value);
  }

  /** The whole response, its keys as they are named within the namespace. */
  async exec(): Promise<IRangeResponse> {
    const response = await this.kv.range(this.namespace.request(this.request), this.callOptions);
    return { ...response, kvs: response.kvs.map((kv) => ({ ...kv, key: this.namespace.strip(kv.key) })) };
  }

  protected run(): Promise<{ [key: string]: string }> {
    return this.strings();
  }

  async #values<T>(read: (value: Buffer) => T): Promise<{ [key: string]: T }> {
    const { kvs } = await this.exec();
    return Object.fromEntries(kvs.map(({ key, value }) => [key.toString(), read(value)]));
  }
}

/** Deletes one key or many. */
export class DeleteBuilder extends Awaitable<IDeleteRangeResponse> implements IOperation {
  readonly #kv: KeyValueService;
  readonly #namespace: Prefix;
  #request: IDeleteRangeRequest = {};
  #callOptions: CallOptions | undefined;

  constructor(kv: KeyValueService, namespace: Prefix) {
    super();
    this.#kv = kv;
    this.#namespace = namespace;
  }

  /** Deletes this key alone. */
  key(value: string | Buffer): this {
    this.#request = { ...this.#request, key: toBuffer(value), range_end: undefined };
    return this;
  }

  /** Deletes the keys that start with this. */
  prefix(value: string | Buffer): this {
    return this.range(Range.prefix(value));
  }

  /** Deletes the keys of this range. */
  range({ start, end }: Range): this {
    this.#request = { ...this.#request, key: start, range_end: end };
    return this;
  }

  /** All keys of the namespace. */
  all(): this {
    return this.prefix("");
  }

  /** Deletes the keys of what `Range.from` takes. */
  inRange(r: Rangable): this {
    return this.range(Range.from(r));
  }

  /** Deletes the keys, and resolves with their previous pairs. */
  async getPrevious(): Promise<IKeyValue[]> {
    this.#request.prev_kv = true;
    return (await this.exec()).prev_kvs;
  }

  /** Options of the call itself, such as its deadline. */
  options(options: CallOptions | undefined): this {
    this.#callOptions = options;
    return this;
  }

  /** Deletes the keys. The response says how many there were. */
  exec(): Promise<IDeleteRangeResponse> {
    return this.#kv.deleteRange(this.#namespace.request(this.#request), this.#callOptions);
  }

  /** The deletion as an operation of a transaction. */
  op(): Promise<IRequestOp> {
    return Promise.resolve({ request_delete_range: this.#namespace.request(this.#request) });
  }

  protected run(): Promise<IDeleteRangeResponse> {
    return this.exec();
  }
}

/** Writes one key. */
export class PutBuilder extends Awaitable<IPutResponse> implements IOperation {
  readonly #kv: KeyValueService;
  readonly #namespace: Prefix;
  readonly #request: IPutRequest;
  #lease: number | string | Promise<string | number> | undefined;
  #callOptions: CallOptions | undefined;

  constructor(kv: KeyValueService, namespace: Prefix, key: string | Buffer) {
    super();
    this.#kv = kv;
    this.#namespace = namespace;
    this.#request = { key: toBuffer(key) };
  }

  /** Sets the value to write. A number is written as text. */
  value(value: string | Buffer | number): this {
    this.#request.value = toBuffer(value);
    return this;
  }

  /** The lease by its ID, in decimal; the key is deleted with it. */
  lease(lease: number | string | Promise<string | number>): this {
    this.#lease = lease;
    return this;
  }

  /** Leaves the key with the lease that it has. */
  ignoreLease(): this {
    this.#request.ignore_lease = true;
    return this;
  }

  /** Options of the call itself, such as its deadline. */
  options(options: CallOptions | undefined): this {
    this.#callOptions = options;
    return this;
  }

  /** Writes the key, and resolves with its previous pair. */
  async getPrevious(): Promise<IKeyValue & { header: IResponseHeader }> {
    this.#request.prev_kv = true;
    const { prev_kv: previous, header } = await this.exec();
    return { ...previous, header };
  }

  /** Gives the key a new revision and leaves its value. */
  touch(): Promise<IPutResponse> {
    this.#request.value = undefined;
    this.#request.ignore_value = true;
    return this.exec();
  }

  /** Writes the key. The response has the new revision. */
  async exec(): Promise<IPutResponse> {
    return this.#kv.put(await this.#complete(), this.#callOptions);
  }

  /** The write as an operation of a transaction. */
  async op(): Promise<IRequestOp> {
    return { request_put: await this.#complete() };
  }

  protected run(): Promise<IPutResponse> {
    return this.exec();
  }

  async #complete(): Promise<IPutRequest> {
    if (this.#lease) this.#request.lease = await this.#lease;
    return this.#namespace.request(this.#request);
  }
}

/** Compares, and does one of two lists of operations. */
export class ComparatorBuilder {
  readonly #kv: Pick<KVClient, "txn">;
  readonly #namespace: Prefix;
  readonly #compare: ICompare[] = [];
  #success: Promise<IRequestOp>[] = [];
  #failure: Promise<IRequestOp>[] = [];
  #callOptions: CallOptions | undefined;

  constructor(kv: Pick<KVClient, "txn">, namespace: Prefix) {
    this.#kv = kv;
    this.#namespace = namespace;
  }

  /** Options of the call itself, such as its deadline. */
  options(options: CallOptions | undefined): this {
    this.#callOptions = options;
    return this;
  }

  /** A further condition; all of them must hold. */
  and(
    key: string | Buffer,
    column: keyof typeof CompareTarget,
    cmp: keyof typeof comparator,
    value: string | Buffer | number,
  ): this {
    assertOneOf(compareTarget, column, "comparison target in client.and(...)");
    assertOneOf(comparator, cmp, "comparator in client.and(...)");
    this.#compare.push({
      key: this.#namespace.key(key),
      result: comparator[cmp],
      target: CompareTarget[column],
      [compareTarget[column]]: column === "Value" ? toBuffer(value) : value,
    });
    return this;
  }

  /** Done when all conditions hold. */
  then(...clauses: (IRequestOp | IOperation)[]): this {
    this.#success = this.mapOperations(clauses);
    return this;
  }

  /** Adds the operations that run if a comparison fails. */
  else(...clauses: (IRequestOp | IOperation)[]): this {
    this.#failure = this.mapOperations(clauses);
    return this;
  }

  /** Does the transaction; `succeeded` tells whether the conditions held. */
  async commit(): Promise<ITxnResponse> {
    const [success, failure] = await Promise.all([Promise.all(this.#success), Promise.all(this.#failure)]);
    return this.#kv.txn({ compare: this.#compare, success, failure }, this.#callOptions);
  }

  /** The operations as they are sent. */
  mapOperations(ops: (IRequestOp | IOperation)[]): Promise<IRequestOp>[] {
    return ops.map((operation) => ("op" in operation ? operation.op() : Promise.resolve(operation)));
  }
}
