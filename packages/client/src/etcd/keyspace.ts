/** Keys below a prefix, named without it, with typed values. */

import type { KeyValue } from "@etcd-ts/api/mvccpb";
import { bounded, type Wait } from "../bounds.js";
import type { EtcdClient } from "../client.js";
import { ConcurrencyError } from "../concurrency/errors.js";
import { pageLimit } from "../kv.js";
import { type Loop, leavable } from "../leavable.js";
import { type Compare, compare, type ExpiringOp, type Op, op } from "../ops.js";
import { callRules, check, checkOptions, is, type Rules, waitRules } from "../options.js";
import type { Codec, InvalidValueError } from "./codec.js";
import { type Change, Entries, type Entry, entryOf } from "./entries.js";
import { checkExpiry, type ExpiryOptions, expiringTxn } from "./expiry.js";
import { type FollowedState, followPrefix, valuesOf } from "./follow.js";
import { keyHistory } from "./history.js";
import { descendingPages, readKeys, watchEvents } from "./reads.js";

/** The options of `Etcd.keyspace`. */
export interface KeyspaceOptions {
  /**
   * Called for each stored value that `list`, `watch`, `follow` or `history` skips because it cannot be decoded. What it throws
   * ends the loop. Default: a process warning.
   */
  readonly onInvalid?: ((error: InvalidValueError) => void) | undefined;
}

/** A part of a keyspace. */
export interface PrefixOptions extends Wait {
  /** Only the keys that start with this, after the keyspace's own prefix. */
  readonly prefix?: string | undefined;
}

export interface ListOptions extends PrefixOptions {
  /** At most so many entries; 0 = all. */
  readonly limit?: number | undefined;
  /** By descending key. */
  readonly reverse?: boolean | undefined;
}

export interface FollowOptions extends Wait {
  /** A key that is overwritten with a value that cannot be decoded keeps its previous value, instead of leaving the map. */
  readonly keepLastValid?: boolean | undefined;
}

/** Operations on a keyspace, for `Etcd.commit`. */
export interface KeyspaceOps<T> {
  /** Writes a value. The puts of one commit that have the same `ttl` expire together. */
  put(key: string, value: T, options?: Pick<ExpiryOptions, "lease" | "ttl">): Op;
  /** Deletes a key. */
  delete(key: string): Op;
}

/** Conditions on a keyspace, for `Etcd.commit`. */
export interface KeyspaceCompares {
  /** The key was last written at this revision; 0 = it does not exist. */
  revision(key: string, revision: number): Compare;
  /** The key exists. */
  exists(key: string): Compare;
  /** The key does not exist. */
  absent(key: string): Compare;
}

const readRules: Rules = { ...callRules, revision: is.integer };
const getRules: Rules = { ...readRules, serializable: is.boolean, notBefore: is.integer };
const expiryRules: Rules = { lease: is.id, ttl: is.positive };
const putRules: Rules = { ...callRules, ...expiryRules, ifRevision: is.integer };
const deleteRules: Rules = { ...callRules, ifRevision: is.integer };
const prefixRules: Rules = { ...callRules, prefix: is.string };
const watchRules: Rules = {
  ...waitRules,
  fromRevision: is.integer,
  startRevision: 'use "fromRevision"',
  revision: 'use "fromRevision"',
};
const notInTxn = "make it a condition of the transaction";
const oneKeyOnly = "a condition applies to one key";
/** Conflicts after which `update` gives up, and its longest pause between two attempts. */
const conflictsMax = 1000;
const conflictPauseMsMax = 100;

/** The keys below a prefix, named without it; made by `Etcd.keyspace`. */
export class Keyspace<T> {
  readonly op: KeyspaceOps<T> = {
    put: (key, value, options = {}): ExpiringOp => {
      const { ttl, ...rest } = checkExpiry("op.put", options, { ...expiryRules, ifRevision: notInTxn });
      const put = op.put(this.#entries.fullKey(key), this.#entries.encode(key, value), rest);
      return ttl === undefined ? put : { ...put, ttl };
    },
    delete: (key) => op.delete(this.#entries.fullKey(key)),
  };
  readonly compare: KeyspaceCompares = {
    revision: (key, revision) => compare.modRevision(this.#entries.fullKey(key), "=", revision),
    exists: (key) => compare.modRevision(this.#entries.fullKey(key), ">", 0),
    absent: (key) => compare.modRevision(this.#entries.fullKey(key), "=", 0),
  };
  readonly #client: EtcdClient;
  readonly #entries: Entries<T>;

  constructor(client: EtcdClient, prefix: string, codec: Codec<T>, options: KeyspaceOptions = {}) {
    // A program that only reads or only writes needs only one half of a codec.
    check("the codec's encode or decode", codec?.encode ?? codec?.decode, is.function);
    const { onInvalid = warnOfInvalid } = checkOptions("keyspace", options, { onInvalid: is.function });
    this.#client = client;
    this.#entries = new Entries(check("the prefix", prefix, is.name), codec, onInvalid);
  }

  /** `revision`: as it was then. Rejects with `InvalidValueError` when the value cannot be decoded. */
  async get(key: string, options: Wait & { readonly revision?: number } = {}): Promise<Entry<T> | undefined> {
    const { kvs } = await this.#client.kv.get(this.#entries.fullKey(key), checkOptions("get", options, getRules));
    return this.#decode(kvs[0]);
  }

  /** The entry of each key, or undefined, in the order of the keys and all at one revision. Rejects as `get` does. */
  async getMany(
    keys: readonly string[],
    options: Wait & { readonly revision?: number } = {},
  ): Promise<(Entry<T> | undefined)[]> {
    const names = check("the keys", keys, is.array).map((key) => this.#entries.fullKey(key));
    const { timeoutMs, ...call } = checkOptions("getMany", options, readRules);
    const pairs = await bounded(this.#client.clock, { ...call, timeoutMs }, ({ signal }) =>
      readKeys(this.#client, names, { ...call, signal }),
    );
    return pairs.map((kv) => this.#decode(kv));
  }

  /** The number of keys, including those whose values cannot be decoded. */
  async count(options: PrefixOptions = {}): Promise<number> {
    const { prefix = "", signal, timeoutMs } = checkOptions("count", options, prefixRules);
    const range = { prefix: true, countOnly: true, signal, timeoutMs };
    return (await this.#client.kv.get(this.#entries.fullKey(prefix), range)).count;
  }

  /** Whole seconds until the key expires; Infinity when it never does, and undefined when there is no such key. */
  async remainingTtl(key: string, wait: Wait = {}): Promise<number | undefined> {
    const name = this.#entries.fullKey(key);
    return bounded(this.#client.clock, checkOptions("remainingTtl", wait, waitRules), async ({ signal }) => {
      for (let expired = 0n; ; ) {
        const [kv] = (await this.#client.kv.get(name, { signal })).kvs;
        if (kv === undefined) return undefined;
        if (kv.lease === 0n) return Number.POSITIVE_INFINITY;
        if (kv.lease === expired) return 0;
        const { ttl } = await this.#client.lease.timeToLive(kv.lease, { signal });
        if (ttl >= 0) return ttl;
        // The key is gone with its lease, about to go, or was written again meanwhile.
        expired = kv.lease;
      }
    });
  }

  /**
   * Writes a value. With `ifRevision` only if the key was last written at that revision, 0 = only if there is no such key;
   * resolves with undefined when somebody else was faster.
   */
  put(key: string, value: T, options: ExpiryOptions & { readonly ifRevision: number }): Promise<Entry<T> | undefined>;
  put(key: string, value: T, options?: ExpiryOptions): Promise<Entry<T>>;
  async put(
    key: string,
    value: T,
    options: ExpiryOptions & { readonly ifRevision?: number } = {},
  ): Promise<Entry<T> | undefined> {
    const { ifRevision, lease = 0n, ttl, ...call } = checkExpiry("put", options, putRules);
    const name = check("the key", key, is.name);
    if (ifRevision === undefined && ttl === undefined) {
      const [fullKey, bytes] = [this.#entries.fullKey(name), this.#entries.encode(name, value)];
      const { header } = await this.#client.kv.put(fullKey, bytes, { ...call, lease });
      return entryOf({ key: name, value, revision: header.revision, lease });
    }
    const txn = {
      compare: ifRevision === undefined ? [] : [this.compare.revision(name, ifRevision)],
      success: [this.op.put(name, value, ttl === undefined ? { lease } : { ttl })],
    };
    const { response, leases } = await expiringTxn(this.#client, txn, call);
    if (!response.succeeded) return undefined;
    return entryOf({ key: name, value, revision: response.header.revision, lease: leases.get(ttl ?? 0) ?? lease });
  }

  /**
   * Writes what `change` makes of the current value, and starts again when somebody else wrote the key meanwhile, so `change`
   * may run several times. When it returns undefined, nothing is written, even if it has changed its argument. The key keeps its
   * lease, unless the options give one. Resolves with the stored entry.
   */
  update(key: string, change: (value: T | undefined) => T | Promise<T>, options?: ExpiryOptions): Promise<Entry<T>>;
  update(
    key: string,
    change: (value: T | undefined) => T | undefined | Promise<T | undefined>,
    options?: ExpiryOptions,
  ): Promise<Entry<T> | undefined>;
  async update(
    key: string,
    change: (value: T | undefined) => T | undefined | Promise<T | undefined>,
    options: ExpiryOptions = {},
  ): Promise<Entry<T> | undefined> {
    check("the callback of update", change, is.function);
    const { ttl, lease: given, ...wait } = checkExpiry("update", options, { ...waitRules, ...expiryRules });
    const name = this.#entries.fullKey(key);
    const { clock } = this.#client;
    return bounded(clock, wait, async (bounds) => {
      const { signal } = bounds;
      for (let conflicts = 0; conflicts < conflictsMax; conflicts++) {
        const [kv] = (await this.#client.kv.get(name, { signal })).kvs;
        // The callback gets a copy of its own, because it may change it.
        const copy = this.#decode(kv && { ...kv, value: kv.value.slice() });
        const value = await bounds.race(Promise.resolve(change(copy?.value)));
        if (value === undefined) return this.#decode(kv);
        const lease = ttl === undefined ? (given ?? kv?.lease) : undefined;
        const written = await this.put(key, value, { ifRevision: kv?.modRevision ?? 0, lease, ttl, signal });
        if (written !== undefined) return written;
        await this.#client.sleep(Math.min(conflictPauseMsMax, 2 ** conflicts) * clock.random(), signal);
      }
      throw new ConcurrencyError("updateConflict", JSON.stringify(name));
    });
  }

  /** True when a key was deleted. With `ifRevision` only the value that was written at that revision is. */
  async delete(key: string, options: Wait & { readonly ifRevision?: number } = {}): Promise<boolean> {
    const { ifRevision, ...call } = checkOptions("delete", options, deleteRules);
    if (ifRevision === undefined) return (await this.#client.kv.delete(this.#entries.fullKey(key), call)).deleted > 0;
    checkOptions("delete with ifRevision", call, { prefix: oneKeyOnly, fromKey: oneKeyOnly, rangeEnd: oneKeyOnly });
    const txn = { compare: [this.compare.revision(key, ifRevision)], success: [this.op.delete(key)] };
    const { succeeded } = await this.#client.kv.txn(txn, call);
    return succeeded && ifRevision !== 0;
  }

  /** Deletes every key of the keyspace, or of a part of it, at one revision. Resolves with their number. */
  async deleteAll(options: PrefixOptions = {}): Promise<number> {
    check("the options of deleteAll", options, is.object);
    const { prefix = "", signal, timeoutMs, ...others } = checkOptions("deleteAll", options, prefixRules);
    // Refuse `prefix: undefined` and unknown options, because ignoring them would delete the whole keyspace.
    if ("prefix" in options) check("the option prefix of deleteAll", options.prefix, is.string);
    const [other] = Object.keys(others);
    if (other !== undefined) throw new TypeError(`deleteAll has no option ${JSON.stringify(other)}`);
    return (await this.#client.kv.delete(this.#entries.fullKey(prefix), { prefix: true, signal, timeoutMs })).deleted;
  }

  /** The entries by ascending key, however many, all at one revision. */
  list(options: ListOptions = {}): Loop<Entry<T>> {
    const checked = checkOptions("list", options, { ...prefixRules, limit: is.limit, reverse: is.boolean });
    if ((checked.limit ?? 0) < 0) throw new TypeError("the option limit of list must not be negative");
    return leavable(this.#client.clock, checked, (signal) => this.#list(checked, signal));
  }

  /**
   * Each change, without a gap and without a repetition, whatever happens to connections. Throws `CompactedError` when changes
   * were missed, and `HistoryChangedError` after a restore. Without `fromRevision` it begins when the server has registered it:
   * a change made meanwhile may be left out.
   */
  watch(options: Wait & { readonly fromRevision?: number } = {}): Loop<Change<T>> {
    return this.#watch(this.#entries.prefix, { prefix: true }, checkOptions("watch", options, watchRules));
  }

  /** As `watch`, for one key. */
  watchKey(key: string, options: Wait & { readonly fromRevision?: number } = {}): Loop<Change<T>> {
    return this.#watch(this.#entries.fullKey(key), { prefix: false }, checkOptions("watchKey", options, watchRules));
  }

  /** The puts and deletions of a key up to now, oldest first, as far back as the last compaction. */
  history(key: string, wait: Wait = {}): Loop<Change<T>> {
    const name = this.#entries.fullKey(key);
    return leavable(this.#client.clock, checkOptions("history", wait, waitRules), (signal) =>
      this.#entries.changes(keyHistory(this.#client, name, signal)),
    );
  }

  /**
   * All values by key: now, and again after each change; changes that happen while the loop is busy are shown together. After an
   * outage, a compaction or a restore it reads the keys again, and may then repeat the last state. Each map is a copy.
   */
  follow(options: FollowOptions = {}): Loop<ReadonlyMap<string, T>> {
    return this.#follow(options, valuesOf);
  }

  /** As `follow`, with the revision of each state. */
  followWithRevision(options: FollowOptions = {}): Loop<FollowedState<T>> {
    return this.#follow(options, (states) => states);
  }

  #follow<Item>(
    options: FollowOptions,
    show: (states: AsyncGenerator<FollowedState<T>, void, undefined>) => AsyncGenerator<Item, void, undefined>,
  ): Loop<Item> {
    const { keepLastValid, ...wait } = checkOptions("follow", options, { ...waitRules, keepLastValid: is.boolean });
    const read = (kv: KeyValue, last: { readonly value: T } | undefined): { readonly value: T } | undefined =>
      this.#entries.decodeValid(kv) ?? (keepLastValid === true ? last : undefined);
    return leavable(this.#client.clock, wait, (signal) =>
      show(followPrefix(this.#client, this.#entries.prefix, read, signal)),
    );
  }

  #watch(
    key: string,
    range: { readonly prefix: boolean },
    options: Wait & { readonly fromRevision?: number },
  ): Loop<Change<T>> {
    const request = { ...range, startRevision: options.fromRevision, prevKv: true };
    return leavable(this.#client.clock, options, (signal) =>
      this.#entries.changes(watchEvents(this.#client, key, { ...request, signal })),
    );
  }

  async *#list(options: ListOptions, signal: AbortSignal): AsyncGenerator<Entry<T>, void, undefined> {
    const prefix = this.#entries.fullKey(options.prefix ?? "");
    let remaining = options.limit || Number.POSITIVE_INFINITY;
    const limit = Math.min(remaining, pageLimit);
    const pages =
      options.reverse === true
        ? descendingPages(this.#client, prefix, { limit, signal })
        : this.#client.kv.responses(prefix, { prefix: true, pageLimit: limit, signal });
    for await (const { kvs } of pages) {
      for (const kv of kvs) {
        const entry = this.#entries.decodeValid(kv);
        if (entry === undefined) continue;
        yield entry;
        if (--remaining === 0) return;
      }
    }
  }

  #decode(kv: KeyValue | undefined): Entry<T> | undefined {
    return kv === undefined ? undefined : this.#entries.decode(kv);
  }
}

function warnOfInvalid({ message }: InvalidValueError): void {
  process.emitWarning(message, "EtcdInvalidValueWarning");
}
