/**
 * Queues of keys, which locks and elections are made of. Each contender puts a key `<name>/<lease>`, and the oldest key holds
 * the lock. A contender is told that it holds only by a single read that shows its own key and no older one.
 *
 * Source of the key layout: etcd client/v3/concurrency/key.go, mutex.go.
 */

import { concatBytes, isEtcdError, latin1FromBytes } from "@etcd-ts/api";
import type { RangeResponse, ResponseHeader, TxnResponse } from "@etcd-ts/api/etcdserverpb";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import { type Bounds, bounded, type Wait } from "../bounds.js";
import type { CallOptions } from "../caller.js";
import type { EtcdClient } from "../client.js";
import { deadlineError } from "../errors.js";
import { type Bytes, toBytes, toText } from "../keys.js";
import { compare, op } from "../ops.js";
import { isOverLimit, isTemporary, persistently } from "../persist.js";
import { isTransient } from "../retry.js";
import { waitForDeletion } from "./deletion.js";
import { ConcurrencyError, foreignKeyError } from "./errors.js";
import type { LeaseHolder } from "./session.js";

/** Time for the read that names the holder after a wait has timed out. */
const holderReadMs = 250;
/** Characters of a holder's value that a message shows. */
const holderLengthMax = 100;
const oldestFirst = { prefix: true, sort: { by: "CREATE", order: "ASCEND" } } as const;
const newestFirst = { prefix: true, sort: { by: "CREATE", order: "DESCEND" } } as const;
/** A read that finds only keys of nested names is repeated with so many times its limit. */
const limitGrowth = 16;
const slash = 0x2f;

/** A contender's key in a queue. */
export interface Place {
  readonly key: Uint8Array;
  /** Create revision of the key. */
  readonly revision: number;
}

export interface JoinedPlace extends Place {
  /** The header of the transaction that put or found the key. */
  readonly header: ResponseHeader;
  /** The value of the key, when it was there already. */
  readonly previous: Uint8Array | undefined;
  /** The session was not in the queue before. */
  readonly isNew: boolean;
  /** The oldest key under the name then. */
  readonly first: KeyValue | undefined;
}

/** The oldest key of a queue, if it has one, and the header of the read that showed it. */
export interface Holder {
  readonly header: ResponseHeader;
  readonly kv: KeyValue | undefined;
}

export interface AcquireOptions extends Pick<CallOptions, "metadata"> {
  readonly value: Bytes;
  /**
   * If it is false, the call rejects with the reason `locked` instead of waiting, and waits through an outage only if
   * it has a timeout.
   */
  readonly mayWait: boolean;
  /** Called with the place before the wait begins. */
  readonly onJoined?: (place: JoinedPlace, signal: AbortSignal) => Promise<void> | void;
  /** Called when the place is given up. */
  readonly onLeft?: () => void;
}

/** The keys that each session is known to have in queues. They tell a retried put's key from one that was there before. */
const joinedKeys: WeakMap<LeaseHolder, Set<string>> = new WeakMap();

/** One session's view of a queue. */
export class Queue {
  readonly session: LeaseHolder;
  /** The keys of the queue begin with this: `<name>/`. */
  readonly prefix: Uint8Array;
  /** The session's key: its lease in lower-case hexadecimal, without leading zeros. */
  readonly key: Uint8Array;
  /** The holder at the time when the session last joined. */
  lastHolder: KeyValue | undefined;
  /** What kept the session from joining, while it has not joined. */
  lastRefusal: unknown;
  /** A place that is being given up: it must be gone before another is taken. */
  #leaving: Promise<void> = Promise.resolve();

  constructor(session: LeaseHolder, name: Bytes) {
    this.session = session;
    this.prefix = queuePrefix(name);
    this.key = concatBytes([this.prefix, toBytes(BigInt.asUintN(64, session.leaseId).toString(16))]);
  }

  /**
   * Joins the queue and waits to be first; `header` is of the read that showed it. Rejects with the reason `sessionExpired`
   * when the session's lease or key is gone. A wait that fails gives the place up, unless the session had it before.
   */
  acquire(
    options: AcquireOptions,
    { signal, timeoutMs }: CallOptions,
  ): Promise<{ readonly place: JoinedPlace; readonly header: ResponseHeader }> {
    const { client, lost, isAlive } = this.session;
    return bounded(client.clock, { signal, timeoutMs }, async (bounds) => {
      if (lost !== undefined) bounds.endWith(lost, () => new ConcurrencyError("sessionExpired"));
      // It runs to its end also when the caller gives up, so that the key it puts can be deleted.
      const joining = this.#join(options, { signal: bounds.signal, timeoutMs }, this.#leaving);
      try {
        const place = await bounds.race(joining);
        await options.onJoined?.(place, bounds.signal);
        const header = await this.#waitToBeFirst(place, options, bounds);
        // The response may have waited in a socket while this process was paused. A passed deadline aborts `lost`.
        isAlive?.call(this.session);
        if (lost?.aborted === true) throw new ConcurrencyError("sessionExpired");
        return { place, header };
      } catch (error) {
        this.#leaving = joining.then(
          (place) => (place.isNew ? this.#leave(place, options) : undefined),
          (cause: unknown) => (this.#mayHaveJoined(cause) ? this.#leave(undefined, options) : undefined),
        );
        // Otherwise it is not waited for: an unresponsive server may be why the wait ended.
        if (error instanceof ConcurrencyError && !bounds.signal.aborted)
          await bounds.race(this.#leaving).catch(() => {});
        throw bounds.isTimedOut
          ? await timeoutError(client, this.prefix, this, this.lastRefusal, options.metadata)
          : error;
      }
    });
  }

  /** Finds out with one read whether the place still exists, and which key is just ahead of it. */
  async position(
    { key, revision }: Place,
    options: CallOptions,
  ): Promise<{ readonly header: ResponseHeader; readonly exists: boolean; readonly ahead: KeyValue | undefined }> {
    const read = async (limit: number) => {
      const older = op.get(this.prefix, { ...newestFirst, limit, maxCreateRevision: revision - 1 });
      const response = await this.session.client.kv.txn({ success: [op.get(key), older] }, options);
      const exists = readPairs(response, 0)[0]?.createRevision === revision;
      return { header: response.header, exists, kvs: readPairs(response, 1) };
    };
    const [{ header, exists }, ahead] = await findContender(read, (pair) => this.includes(pair));
    return { header, exists, ahead };
  }

  /** The oldest key of the queue. */
  holder(options: CallOptions): Promise<Holder> {
    return readHolder(this.session.client, this.prefix, (pair) => this.includes(pair), options);
  }

  /** Whether a key under the name belongs to this queue. */
  includes(pair: KeyValue): boolean {
    return this.session.waitsForAllKeys === true || !isOfNestedName(this.prefix, pair);
  }

  /** The session's key is being deleted. */
  forget(): void {
    joinedKeys.get(this.session)?.delete(latin1FromBytes(this.key));
  }

  get #isJoined(): boolean {
    return joinedKeys.get(this.session)?.has(latin1FromBytes(this.key)) === true;
  }

  /** Without a session that ends, such as in the server's lock service, failures are left to the caller. */
  get #waitsThroughOutages(): boolean {
    return this.session.lost !== undefined;
  }

  #mayHaveJoined(error: unknown): boolean {
    return this.#waitsThroughOutages && !this.#isJoined && !(isEtcdError(error) && error.outcome === "notDone");
  }

  async #join(
    options: AcquireOptions,
    { signal, timeoutMs }: Wait & { readonly signal: AbortSignal },
    leaving: Promise<void>,
  ): Promise<JoinedPlace> {
    await leaving;
    const { session, key } = this;
    const first = op.get(this.prefix, { ...oldestFirst, limit: 1 });
    const txn = {
      compare: [compare.createRevision(key, "=", 0)],
      success: [op.put(key, options.value, { lease: session.leaseId }), first],
      failure: [op.get(key), first],
    };
    // A hedged copy that arrives late could put the key again after an unlock, unless the lease ends with the unlock.
    const sending = { metadata: options.metadata, idempotent: session.isSingleUse };
    let isRetried = false;
    const mayPass = (error: unknown): boolean => {
      isRetried = true;
      this.lastRefusal = error;
      return this.#waitsThroughOutages && mayJoinAgain(error, { mayWait: options.mayWait, timeoutMs });
    };
    const response = await persistently(session.client, signal, () => session.client.kv.txn(txn, sending), mayPass);
    this.lastRefusal = undefined;
    const { header, succeeded } = response;
    const own = readPairs(response, 0)[0];
    const isNew = succeeded || (isRetried && !this.#isJoined);
    joinedKeys.set(session, (joinedKeys.get(session) ?? new Set<string>()).add(latin1FromBytes(key)));
    const revision = own?.createRevision ?? header.revision;
    return { key, revision, header, previous: own?.value, isNew, first: readPairs(response, 1)[0] };
  }

  async #waitToBeFirst(place: JoinedPlace, options: AcquireOptions, { signal }: Bounds): Promise<ResponseHeader> {
    const { first } = place;
    if (first === undefined || first.createRevision === place.revision) return place.header;
    if (this.includes(first)) {
      this.#refuseUnleased(first);
      this.lastHolder = first;
      if (!options.mayWait) throw new ConcurrencyError("locked");
    }
    const { client } = this.session;
    const call = { signal, metadata: options.metadata };
    const requireLeader = this.#waitsThroughOutages;
    /** The header of the read that shows the place to be first, or undefined when the queue has to be read again. */
    const advance = async (): Promise<ResponseHeader | undefined> => {
      const { header, exists, ahead } = await this.position(place, call);
      if (!exists) throw new ConcurrencyError("sessionExpired");
      if (ahead === undefined) return header;
      this.#refuseUnleased(ahead);
      if (!options.mayWait) throw new ConcurrencyError("locked");
      await waitForDeletion(client, [ahead.key, place.key], header, { ...call, requireLeader });
      return undefined;
    };
    const persists = this.#waitsThroughOutages && options.mayWait;
    for (;;) {
      // While its watches are refused, a waiter keeps its place and polls.
      const header = await (persists ? persistently(client, signal, advance) : advance());
      if (header !== undefined) return header;
    }
  }

  #refuseUnleased({ key, lease }: KeyValue): void {
    if (lease === 0n && this.session.waitsForAllKeys !== true) throw foreignKeyError(this.prefix, key);
  }

  /** Deletes the session's key, if it is still the one of `place`. Never rejects. */
  async #leave(place: Place | undefined, { metadata, onLeft }: AcquireOptions): Promise<void> {
    const { session, key } = this;
    onLeft?.();
    this.forget();
    if (session.isSingleUse === true) return;
    const conditions = place === undefined ? [] : [compare.createRevision(key, "=", place.revision)];
    const remove = (): Promise<unknown> =>
      session.client.kv.txn(
        { compare: conditions, success: [op.delete(key)] },
        { metadata: session.leavingMetadata ?? metadata, idempotent: place !== undefined },
      );
    try {
      // A key that is left under a lease that is being renewed would block the queue.
      await persistently(
        session.client,
        undefined,
        remove,
        (error) => isTemporary(error) && session.isAlive?.() === true,
      );
    } catch {
      // The lease will delete the key; what ended the wait is the error to report.
    }
  }
}

/** Whether a contender tries again after this error. One that does not wait for the lock still has all of its timeout. */
export function mayJoinAgain(error: unknown, { mayWait, timeoutMs }: Pick<AcquireOptions, "mayWait"> & Wait): boolean {
  return mayWait ? isTemporary(error) : timeoutMs !== undefined && isTransient(error);
}

/** Returns `<name>/`, the prefix of a queue's keys. */
export function queuePrefix(name: Bytes): Uint8Array {
  return concatBytes([toBytes(name), toBytes("/")]);
}

/** Whether the key stands in the queue of a name such as `<name>/b`. A key without a lease is data, at any depth. */
export function isOfNestedName(prefix: Uint8Array, { key, lease }: KeyValue): boolean {
  return lease !== 0n && key.includes(slash, prefix.length);
}

/** The first pair that `counts`, and the read that shows it. Each read starts anew, so that a single one is the evidence. */
async function findContender<Read extends { readonly kvs: readonly KeyValue[] }>(
  read: (limit: number) => Promise<Read>,
  counts: (pair: KeyValue) => boolean,
): Promise<[Read, KeyValue | undefined]> {
  for (let limit = 1; ; limit *= limitGrowth) {
    const response = await read(limit);
    const found = response.kvs.find(counts);
    if (found !== undefined || response.kvs.length < limit) return [response, found];
  }
}

async function readHolder(
  client: EtcdClient,
  prefix: Uint8Array,
  counts: (pair: KeyValue) => boolean,
  options: CallOptions,
): Promise<Holder> {
  const read = (limit: number) => client.kv.get(prefix, { ...options, ...oldestFirst, limit });
  const [{ header }, kv] = await findContender(read, counts);
  return { header, kv };
}

/** The error of a wait that timed out, naming the lock and its holder. `queue` is the waiter's last attempt, if any. */
export async function timeoutError(
  client: EtcdClient,
  prefix: Uint8Array,
  queue: Queue | undefined,
  refusal: unknown,
  metadata: CallOptions["metadata"],
): Promise<Error> {
  const waited = `waiting for ${JSON.stringify(toText(prefix).slice(0, -1))}`;
  if (isOverLimit(refusal)) return deadlineError(`${waited} (${refusal.message})`);
  const isOther = (pair: KeyValue | undefined): pair is KeyValue =>
    pair !== undefined && pair.lease !== queue?.session.leaseId;
  try {
    const counts = (pair: KeyValue): boolean => queue?.includes(pair) ?? !isOfNestedName(prefix, pair);
    const { kv: holder } = await readHolder(client, prefix, counts, { timeoutMs: holderReadMs, metadata });
    return deadlineError(isOther(holder) ? `${waited}, which is held by ${describeHolder(holder)}` : waited);
  } catch (error) {
    const holder = queue?.lastHolder;
    if (holder !== undefined) return deadlineError(`${waited}, which was last seen held by ${describeHolder(holder)}`);
    return deadlineError(error instanceof Error ? `${waited} (${error.message})` : waited);
  }
}

function describeHolder({ key, value }: KeyValue): string {
  const named = `key ${JSON.stringify(toText(key))}`;
  return value.length === 0 ? named : `${JSON.stringify(toText(value).slice(0, holderLengthMax))} (${named})`;
}

/** Pairs that the nth operation of a transaction read. */
export function readPairs({ responses }: Pick<TxnResponse, "responses">, index: number): readonly KeyValue[] {
  const response = responses[index]?.response;
  return response?.kind === "responseRange" ? (response.value as RangeResponse).kvs : [];
}
