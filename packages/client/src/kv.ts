/** Keys and values. Source: etcd client/v3/kv.go. */

import { EtcdError, errorSpecs, isEtcdError, kv, nextKey } from "@etcd-ts/api";
import type {
  CompactionResponse,
  DeleteRangeResponse,
  PutResponse,
  RangeRequestInit,
  RangeResponse,
  TxnResponse,
} from "@etcd-ts/api/etcdserverpb";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import type { Caller, CallOptions, CallRules, WithHeader } from "./caller.js";
import { fenceError, type WriteOptions } from "./fence.js";
import { type Bytes, toText, wireRange } from "./keys.js";
import { LeaseWrites } from "./lease-writes.js";
import { type Loop, leavable } from "./leavable.js";
import {
  type Compare,
  checksOf,
  type DeleteOptions,
  deleteRequest,
  deleteRules,
  fenceRules,
  type GetOptions,
  type Op,
  onlyReads,
  type PutOptions,
  putRequest,
  putRules,
  rangeRequest,
  requestRules,
  type Txn,
  txnRequest,
} from "./ops.js";
import { callRules, check, checkOptions, is, type Rules } from "./options.js";
import { afterChecks, wholeCall } from "./whole-call.js";

const repeatable = { repeatable: true };
/** Whether it happened may be unknown when it fails: it is never sent twice. */
const once = { repeatable: false };
/** A write is treated like `once`, except where the cluster deduplicates it. */
const write = { repeatable: false, takesKey: true };
const txnCallRules: Rules = { ...requestRules, ...fenceRules };

/** Says which pairs are read, how, and how old they may be. */
export interface ReadOptions extends GetOptions {
  /**
   * With `serializable`, the response is at this revision or a later one. If the contacted member is behind, the read
   * is repeated as a linearizable one. Pass the revision of the last response, and reads never go back in time,
   * whichever member serves them.
   */
  readonly notBefore?: number | undefined;
}

/** Says which keys are read, and how large the pages are. */
export interface PageOptions extends Omit<ReadOptions, "sort" | "countOnly"> {
  /** Pairs in one page; default 1000. */
  readonly pageLimit?: number;
}

/** How a transaction is sent. */
export interface TxnOptions extends WriteOptions {
  /**
   * Applying the transaction again, even much later, does no harm. It is then retried and sent to another member like a read.
   * Default: true only when all its operations read.
   */
  readonly idempotent?: boolean | undefined;
}

/** Pairs in one response when a range is read in pages. */
export const pageLimit = 1000;

/** The service KV: reads, writes, transactions, compaction. Source: etcd rpc.proto, service KV. */
export class KvClient {
  /** @internal */
  readonly leaseWrites: LeaseWrites = new LeaseWrites();
  readonly #caller: Caller;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /**
   * Reads one key, or with a range option many, in one response. Rejects with `futureRev` when there has been no such revision as
   * `notBefore`, e.g. in a cluster that was restored from a backup.
   */
  async get(key: Bytes, given: ReadOptions & CallOptions = {}): Promise<WithHeader<RangeResponse>> {
    const options = checkOptions("get", given, requestRules);
    const request = rangeRequest(key, options);
    if (options.notBefore !== undefined) return this.#getNotBefore(options.notBefore, request, options);
    return this.#caller.unary(kv.range, request, repeatable, options);
  }

  async #getNotBefore(
    revision: number,
    request: RangeRequestInit,
    { metadata, signal, timeoutMs = this.#caller.timeoutMs }: CallOptions,
  ): Promise<WithHeader<RangeResponse>> {
    const call = wholeCall(this.#caller.clock, { signal, timeoutMs, metadata });
    const read = (serializable: boolean): Promise<WithHeader<RangeResponse>> =>
      this.#caller.unary(kv.range, { ...request, serializable }, repeatable, call);
    if (request.serializable === true) {
      const response = await read(true).catch(unlessFuture);
      if (response !== undefined && response.header.revision >= revision) return response;
    }
    const response = await read(false);
    if (response.header.revision < revision) throw new EtcdError(errorSpecs.futureRev);
    return response;
  }

  /** The value of a key as text; undefined when there is no such key. */
  async getText(
    key: Bytes,
    options: Pick<ReadOptions, "revision" | "serializable" | "notBefore"> & CallOptions = {},
  ): Promise<string | undefined> {
    const { kvs } = await this.get(key, options);
    return kvs[0] === undefined ? undefined : toText(kvs[0].value);
  }

  /**
   * Reads a range of any size, page by page and all at the revision of the first page. Pairs come by ascending key;
   * `limit` counts all pages, `timeoutMs` bounds each, `sort` and `countOnly` do not go with it.
   */
  pages(key: Bytes, options: PageOptions & CallOptions = {}): Loop<readonly KeyValue[]> {
    return leavable(this.#caller.clock, { signal: options.signal }, (signal) =>
      this.#pages(key, { ...options, signal }),
    );
  }

  async *#pages(key: Bytes, options: PageOptions & CallOptions): AsyncGenerator<readonly KeyValue[], void, undefined> {
    for await (const { kvs } of this.responses(key, options)) if (kvs.length > 0) yield kvs;
  }

  /** The responses behind `pages`. There is at least one, so an empty range has a revision too. */
  async *responses(
    key: Bytes,
    given: PageOptions & CallOptions = {},
  ): AsyncGenerator<WithHeader<RangeResponse>, void, undefined> {
    yield* readPages(key, given, (start, page) => this.get(start, page));
  }

  /**
   * Reads a range as one stream, chunk by chunk; needs etcd 3.7. The last response has header, count and more. It is
   * not retried when it breaks.
   */
  stream(key: Bytes, options: GetOptions & CallOptions = {}): Loop<RangeResponse> {
    return leavable(this.#caller.clock, { signal: options.signal }, (signal) =>
      this.#chunks(key, { ...options, signal }),
    );
  }

  async *#chunks(key: Bytes, options: GetOptions & CallOptions): AsyncGenerator<RangeResponse, void, undefined> {
    const request = rangeRequest(key, options);
    for await (const { rangeResponse } of this.#caller.serverStream(kv.rangeStream, request, options)) {
      if (rangeResponse !== undefined) yield rangeResponse;
    }
  }

  /** Writes a value, at most once: see `EtcdError.outcome` when it fails. */
  async put(key: Bytes, value: Bytes, options: PutOptions & WriteOptions = {}): Promise<WithHeader<PutResponse>> {
    const call = checkOptions("put", options, putRules);
    const request = putRequest(key, value, call);
    const response = await (call.fence
      ? this.#fenced<PutResponse>({ kind: "requestPut", value: request }, write, call.fence, call)
      : this.#caller.unary(kv.put, request, write, call));
    this.leaseWrites.put(request, response.header);
    return response;
  }

  /** Deletes one key, or with a range option many. */
  async delete(key: Bytes, options: DeleteOptions & WriteOptions = {}): Promise<WithHeader<DeleteRangeResponse>> {
    const call = checkOptions("delete", options, deleteRules);
    const request = deleteRequest(key, call);
    if (call.fence) return this.#fenced({ kind: "requestDeleteRange", value: request }, write, call.fence, call);
    return this.#caller.unary(kv.deleteRange, request, write, call);
  }

  /** Compares, then does one of two lists of operations, at one revision. */
  async txn(txn: Txn, options: TxnOptions = {}): Promise<WithHeader<TxnResponse>> {
    let call = checkOptions("txn", options, txnCallRules);
    const request = txnRequest(txn);
    const checks = checksOf(request);
    if (checks.length > 0) call = await afterChecks(this.#caller, checks, call);
    const rules = (call.idempotent ?? onlyReads(request)) ? repeatable : write;
    const response = await (call.fence
      ? this.#fenced<TxnResponse>({ kind: "requestTxn", value: request }, rules, call.fence, call)
      : this.#caller.unary(kv.txn, request, rules, call));
    this.leaseWrites.txn(request, response, response.header);
    return response;
  }

  /** Does the operation only if the fence holds, and otherwise rejects. */
  async #fenced<Response>(
    request: Op["request"],
    rules: CallRules,
    fence: Compare,
    call: CallOptions,
  ): Promise<WithHeader<Response>> {
    const txn = { compare: [fence], success: [{ request }] };
    const { header, succeeded, responses } = await this.#caller.unary(kv.txn, txn, rules, call);
    if (!succeeded) throw fenceError(fence, this, header);
    return { ...(responses[0]?.response?.value as Response), header };
  }

  /** Forgets all revisions below `revision`. With `physical`, it resolves when their space is free again. */
  async compact(
    revision: number,
    options: CallOptions & { readonly physical?: boolean } = {},
  ): Promise<WithHeader<CompactionResponse>> {
    const { physical, ...call } = checkOptions("compact", options, { ...callRules, physical: is.boolean });
    const request = { revision: check("the revision", revision, is.integer), physical };
    return this.#caller.unary(kv.compact, request, once, call);
  }
}

/** Works like `KvClient.responses`, and reads each page with `get`. */
export async function* readPages(
  key: Bytes,
  given: PageOptions & CallOptions,
  get: KvClient["get"],
): AsyncGenerator<WithHeader<RangeResponse>, void, undefined> {
  const options = checkOptions("get", given, requestRules);
  const { prefix: _prefix, fromKey: _fromKey, ...rest } = options;
  const range = wireRange(key, options);
  let next = range.key;
  let revision = options.revision ?? 0;
  let remaining = options.limit === undefined || options.limit === 0 ? Number.POSITIVE_INFINITY : options.limit;
  while (remaining > 0) {
    const limit = Math.min(options.pageLimit ?? pageLimit, remaining);
    // The next page may come from another member, which may be behind.
    const notBefore = options.serializable === true && revision > 0 ? revision : options.notBefore;
    const page = await get(next, { ...rest, rangeEnd: range.rangeEnd, limit, revision, notBefore });
    if (revision === 0) revision = page.header.revision;
    remaining -= page.kvs.length;
    yield page;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return;
    next = nextKey(last.key);
  }
}

/** Returns undefined for the error of a member that does not have the revision yet. */
function unlessFuture(error: unknown): undefined {
  if (!isEtcdError(error) || error.reason !== "futureRev") throw error;
}
