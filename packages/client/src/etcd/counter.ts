/** A counter is a key without a value whose version is the count. An increment is a put, so it cannot conflict. */

import { emptyBytes } from "@etcd-ts/api";
import type { TxnResponse } from "@etcd-ts/api/etcdserverpb";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import { bounded } from "../bounds.js";
import type { CallOptions } from "../caller.js";
import type { EtcdClient } from "../client.js";
import { ConcurrencyError } from "../concurrency/errors.js";
import { readPairs } from "../concurrency/queue.js";
import type { WriteOptions } from "../fence.js";
import { foreign, otherTtlRules, refuseLateFence } from "../foreign-options.js";
import { toBytes } from "../keys.js";
import { compare, type ExpiringOp, fenceRules, type Op, op, type Txn } from "../ops.js";
import { callRules, check, checkKnownOptions, is, type Rules } from "../options.js";
import { beforeWrite, wholeCall } from "../whole-call.js";
import { expiringTxn } from "./expiry.js";

/** The options of `Etcd.counter`. */
export interface CounterOptions {
  /** The counter starts again from 0 this many seconds after its first increment. By default it never does. */
  readonly ttl?: number | undefined;
}

/** The options of `Counter.increment`. */
export interface IncrementOptions extends WriteOptions {
  /** From now on, the counter is deleted with this lease. A counter with a `ttl` takes none. */
  readonly lease?: bigint | { readonly id: bigint } | undefined;
}

const counterRules: Rules = {
  ...otherTtlRules('use "ttl", in seconds'),
  ...foreign("lease window windowMs duration", 'use "ttl", in seconds'),
  ...foreign("initial start by step", "a counter starts at 0 and adds one"),
  ...foreign("limit max points", "a counter has no limit; compare the count that increment returns"),
  fence: "pass the lock to each increment as its options",
  ttl: is.positive,
};
const onCounter = "give it to the counter: etcd.counter(key, { ttl })";
const writeRules: Rules = {
  ...callRules,
  ...fenceRules,
  ...otherTtlRules(onCounter),
  ...foreign("by amount delta step", "a counter adds one; for other sums, use update of a keyspace"),
  ttl: onCounter,
};
const incrementRules: Rules = { ...writeRules, lease: is.id };

/** By key, the increments of a client that are starting a window. The others wait for them, and so grant no lease. */
const starting: WeakMap<EtcdClient, Map<string, Promise<unknown>>> = new WeakMap();

/** The most windows that one increment tries to start or join. It needs another only if a window ends in between. */
const roundsMax = 100;

/** A count that any number of clients can raise at once; made by `Etcd.counter`. */
export class Counter {
  readonly #client: EtcdClient;
  readonly #name: string;
  readonly #key: Uint8Array;
  readonly #ttl: number | undefined;

  constructor(client: EtcdClient, given: string, options: CounterOptions) {
    const key = check("the key", given, is.name);
    const { ttl } = checkKnownOptions("counter", options, counterRules);
    this.#client = client;
    this.#name = key;
    this.#key = toBytes(key);
    this.#ttl = ttl;
  }

  /** Adds one, at most once, and resolves with the new count. */
  increment(options?: IncrementOptions): Promise<number>;
  async increment(options: IncrementOptions = {}, second?: unknown): Promise<number> {
    refuseLateFence("increment", second);
    check("the argument of increment, which always adds one,", options, is.object);
    const { lease, ...checked } = checkKnownOptions("increment", options, incrementRules);
    if (this.#ttl !== undefined && lease) throw new TypeError("a counter with a ttl takes no lease");
    if (this.#ttl !== undefined) return this.#incrementInWindow(checked);
    const txn = this.#add(op.txn(this.#start(undefined, op.get(this.#key), lease)), lease);
    return this.#countOf(await this.#client.kv.txn(txn, checked)) as number;
  }

  /** The count. It is 0 before the first increment, and after the window has ended. */
  async get(options: CallOptions = {}): Promise<number> {
    const { signal, timeoutMs, metadata } = checkKnownOptions("get", options, callRules);
    const [kv] = (await this.#client.kv.get(this.#key, { signal, timeoutMs, metadata })).kvs;
    this.#refuseData(kv);
    return kv?.version ?? 0;
  }

  /** Deletes the key, so that the count is 0 and the next increment starts a new window. */
  async reset(options: WriteOptions = {}): Promise<void> {
    const key = this.#key;
    const txn = { compare: [compare.value(key, "=", emptyBytes)], success: [op.delete(key)], failure: [op.get(key)] };
    this.#refuseData(readBy(await this.#client.kv.txn(txn, checkKnownOptions("reset", options, writeRules))));
  }

  async #incrementInWindow(options: WriteOptions): Promise<number> {
    const client = this.#client;
    const call = wholeCall(client.clock, options);
    if (call.metadata?.length !== options.metadata?.length) {
      throw new TypeError("a counter with a ttl takes no idempotency key, because a window starts with a second write");
    }
    const { fence } = options;
    const starts = starting.get(client) ?? new Map<string, Promise<unknown>>();
    starting.set(client, starts);
    for (let round = 0; round < roundsMax; round++) {
      const other = starts.get(this.#name);
      if (other !== undefined) {
        const wait = { signal: call.signal, timeoutMs: call.timeoutMs ?? client.timeoutMs };
        await beforeWrite(
          bounded(client.clock, wait, (bounds) => bounds.race(other)),
          call,
        );
      }
      const added = await client.kv.txn(this.#add(op.get(this.#key)), { ...call, fence });
      const count = this.#countOf(added);
      if (count !== undefined) return count;
      if (starts.has(this.#name)) continue;
      const start = expiringTxn(client, this.#start(readBy(added), op.txn(this.#add(op.get(this.#key)))), {
        ...call,
        fence,
      });
      const end = (): boolean => starts.delete(this.#name);
      starts.set(this.#name, start.then(end, end));
      const first = this.#countOf((await start).response);
      if (first !== undefined) return first;
    }
    throw new ConcurrencyError("updateConflict", JSON.stringify(this.#name));
  }

  /** Adds one to a counter that exists, with its window if it needs one. */
  #add(otherwise: Op, lease?: IncrementOptions["lease"]): Txn {
    const key = this.#key;
    return {
      compare: [
        compare.value(key, "=", emptyBytes),
        ...(this.#ttl === undefined ? [] : [compare.lease(key, "!=", 0n)]),
      ],
      success: [op.put(key, emptyBytes, { lease, ignoreLease: !lease, prevKv: true })],
      failure: [otherwise],
    };
  }

  /** Creates the counter, or gives one that has no lease its window, unless another client has been faster. */
  #start(seen: KeyValue | undefined, otherwise: Op, lease?: IncrementOptions["lease"]): Txn {
    const put: ExpiringOp = {
      ...op.put(this.#key, emptyBytes, { lease, prevKv: true }),
      ...(this.#ttl && { ttl: this.#ttl }),
    };
    const unchanged = compare.createRevision(this.#key, "=", seen?.createRevision ?? 0);
    const unleased =
      seen === undefined ? [] : [compare.value(this.#key, "=", emptyBytes), compare.lease(this.#key, "=", 0n)];
    return { compare: [unchanged, ...unleased], success: [put], failure: [otherwise] };
  }

  /** Undefined if the transaction has not counted. */
  #countOf(txn: Pick<TxnResponse, "responses">): number | undefined {
    const response = txn.responses[0]?.response;
    if (response?.kind === "responseTxn") return this.#countOf(response.value);
    if (response?.kind === "responsePut") return (response.value.prevKv?.version ?? 0) + 1;
    this.#refuseData(readBy(txn));
    return undefined;
  }

  #refuseData(kv: KeyValue | undefined): void {
    if (kv === undefined || kv.value.length === 0) return;
    throw new TypeError(
      `${JSON.stringify(this.#name)} holds a value, so it is not a counter; give the counter another key`,
    );
  }
}

function readBy(txn: Pick<TxnResponse, "responses">): KeyValue | undefined {
  return readPairs(txn, 0)[0];
}
