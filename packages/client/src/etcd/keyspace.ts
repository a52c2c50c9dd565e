/** Keys below a prefix, named without it, with typed values. */

import type { KeyValue } from "@etcd-ts/api/mvccpb";
import { bounded } from "../bounds.js";
import type { CallOptions } from "../caller.js";
import type { EtcdClient } from "../client.js";
import { ConcurrencyError } from "../concurrency/errors.js";
import type { WriteOptions } from "../fence.js";
import { refuseLateFence, refuseSecondArgument } from "../foreign-options.js";
import type { Loop } from "../leavable.js";
import { type CheckedOp, type Compare, compare, type ExpiringOp, type Op, op } from "../ops.js";
import { check, checkOptions, is } from "../options.js";
import { afterChecks, beforeWrite, loopCall, wholeCall } from "../whole-call.js";
import { announcedLeases, refuseAnnounced } from "./announcement.js";
import type { Codec, InvalidValueError } from "./codec.js";
import { type Change, type Encoded, Entries, type Entry, entryOf, type ListedKey } from "./entries.js";
import { checkExpiry, type ExpiryOptions, expiringTxn } from "./expiry.js";
import { type FollowedState, followPrefix, valuesOf } from "./follow.js";
import { keyHistory } from "./history.js";
import {
  type KeysOnly,
  type KeyspacePageOptions,
  Listing,
  type ListOptions,
  type Page,
  type PrefixOptions,
} from "./listing.js";
import { checkDeleteAll, rulesOf } from "./method-rules.js";
import { currentAndLaterEvents, readKeys, watchEvents } from "./reads.js";
import { UpdateQueue } from "./update-queue.js";
import { openView, type View } from "./view.js";

/** The options of `Etcd.keyspace`. */
export interface KeyspaceOptions {
  /**
   * Called for each stored value that `list`, `watch`, `follow`, `view` or `history` skips because it cannot be decoded. What it throws
   * ends a loop. Default: a process warning.
   */
  readonly onInvalid?: ((error: InvalidValueError) => void) | undefined;
}

/** Where a watch begins. It takes at most one of the two. */
interface WatchStart extends CallOptions {
  /** The first revision whose changes are wanted. */
  readonly fromRevision?: number | undefined;
  /** Yields the current state first: a put for each key that exists, and for `watchKey` a deletion if its key does not. */
  readonly withCurrent?: boolean | undefined;
}

export interface FollowOptions extends PrefixOptions {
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
  /** The key was last written at this revision; 0 means that it does not exist. */
  revision(key: string, revision: number): Compare;
  /** The key exists. */
  exists(key: string): Compare;
  /** The key does not exist. */
  absent(key: string): Compare;
}

/** Keeps `ifRevision: entry?.revision` from passing for no condition. */
interface Unconditional {
  readonly ifRevision?: never;
}

interface CheckedPut extends WriteOptions {
  readonly ifRevision?: number;
  readonly lease?: bigint | undefined;
  readonly ttl?: number | undefined;
}

/** Conflicts after which `update` gives up, and its longest pause between two attempts. */
const conflictsMax = 1000;
const conflictPauseMsMax = 100;

/** The keys below a prefix, named without it; made by `Etcd.keyspace`. Reads give a `T`, and writes take an `Input`. */
export class Keyspace<T, Input = T> {
  readonly op: KeyspaceOps<Input> = {
    put: (key, value, options = {}) => {
      const { ttl, ...rest } = checkExpiry("op.put", options, rulesOf.opPut);
      // The low-level client would judge these again, without knowing of the `ttl`.
      const passed = Object.entries(rest).filter(([name]) => typeof rulesOf.opPut[name] !== "function");
      return this.#putOp(key, this.#entries.encode(key, value), { ...Object.fromEntries(passed), ttl });
    },
    delete: (key, options?: unknown) => {
      if (is.object.accepts(options) && !Array.isArray(options)) checkOptions("op.delete", options, rulesOf.opDelete);
      return op.delete(this.#entries.fullKey(key));
    },
  };
  readonly compare: KeyspaceCompares = {
    revision: (key, revision) => compare.modRevision(this.#entries.fullKey(key), "=", revision),
    exists: (key) => compare.modRevision(this.#entries.fullKey(key), ">", 0),
    absent: (key) => compare.modRevision(this.#entries.fullKey(key), "=", 0),
  };
  readonly #client: EtcdClient;
  readonly #entries: Entries<T>;
  readonly #listing: Listing<T>;

  constructor(client: EtcdClient, prefix: string, codec: Codec<T, Input>, options: KeyspaceOptions = {}) {
    const { onInvalid = warnOfInvalid } = checkOptions("keyspace", options, rulesOf.keyspace);
    this.#client = client;
    this.#entries = new Entries(check("the prefix", prefix, is.name), codec, onInvalid, client.clock);
    this.#listing = new Listing(client, this.#entries);
  }

  /** Reads a key now, or as it was at `revision`. Rejects with `InvalidValueError` when the value cannot be decoded. */
  async get(key: string, options: CallOptions & { readonly revision?: number } = {}): Promise<Entry<T> | undefined> {
    const name = this.#entries.fullKey(key);
    const checked = checkOptions("get", options, rulesOf.get);
    const call = wholeCall(this.#client.clock, checked);
    return this.#entries.read((await this.#client.kv.get(name, checked)).kvs[0], call);
  }

  /** The entry of each key, or undefined, in the order of the keys and all at one revision. Rejects as `get` does. */
  async getMany(
    keys: readonly string[],
    options: CallOptions & { readonly revision?: number } = {},
  ): Promise<(Entry<T> | undefined)[]> {
    const names = check("the keys", keys, is.array).map((key) => this.#entries.fullKey(key));
    const checked = checkOptions("getMany", options, rulesOf.getMany);
    const call = wholeCall(this.#client.clock, checked);
    const pairs = await readKeys(this.#client, names, checked, call);
    await this.#entries.prepare(pairs, call);
    return pairs.map((kv) => kv && this.#entries.decode(kv));
  }

  /** The number of keys, including those whose values cannot be decoded. */
  count(options?: Omit<ListOptions, "limit" | "reverse">): Promise<number>;
  async count(options: ListOptions = {}, second?: unknown): Promise<number> {
    refuseSecondArgument("count", second);
    return this.#listing.count(checkOptions("count", options, rulesOf.count));
  }

  /** Whole seconds until the key expires; Infinity when it never does, and undefined when there is no such key. */
  async remainingTtl(key: string, wait: CallOptions = {}): Promise<number | undefined> {
    const name = this.#entries.fullKey(key);
    const call = wholeCall(this.#client.clock, checkOptions("remainingTtl", wait, rulesOf.remainingTtl));
    for (let expired = 0n; ;) {
      const [kv] = (await this.#client.kv.get(name, call)).kvs;
      if (kv === undefined) return undefined;
      if (kv.lease === 0n) return Number.POSITIVE_INFINITY;
      if (kv.lease === expired) return 0;
      const { ttl } = await this.#client.lease.timeToLive(kv.lease, call);
      if (ttl >= 0) return ttl;
      // The key is gone with its lease, about to go, or was written again meanwhile.
      expired = kv.lease;
    }
  }

  /**
   * Writes a value. With `ifRevision` it does so only if the key was last written at that revision, or, with 0, does
   * not exist. Otherwise it resolves with undefined.
   */
  put(
    key: string,
    value: Input,
    options: ExpiryOptions & { readonly ifRevision: number },
  ): Promise<Entry<T> | undefined>;
  put(key: string, value: Input, options?: ExpiryOptions & Unconditional): Promise<Entry<T>>;
  async put(
    key: string,
    value: Input,
    options: ExpiryOptions & { readonly ifRevision?: number } = {},
    fourth?: unknown,
  ): Promise<Entry<T> | undefined> {
    refuseLateFence("put", fourth);
    const checked = checkExpiry("put", options, rulesOf.put);
    const name = check("the key", key, is.name);
    refuseAnnounced(this.#client, this.#entries.fullKey(name), checked.lease ?? 0n);
    return this.#write(name, this.#entries.encode(name, value), checked);
  }

  /**
   * Writes what `change` makes of the current value, and starts again when somebody else wrote the key meanwhile, so `change`
   * may run several times. Of a JSON value, only the parts that it has changed are written. The key keeps its lease, unless the
   * options give one. Resolves with the written entry. When `change` returns undefined, nothing is written, even if it has changed
   * its argument, and the call resolves with undefined.
   */
  update(
    key: string,
    change: (value: T | undefined) => Input | Promise<Input>,
    options?: ExpiryOptions,
  ): Promise<Entry<T>>;
  update(
    key: string,
    change: (value: T | undefined) => Input | undefined | Promise<Input | undefined>,
    options?: ExpiryOptions,
  ): Promise<Entry<T> | undefined>;
  async update(
    key: string,
    change: (value: T | undefined) => Input | undefined | Promise<Input | undefined>,
    options: ExpiryOptions = {},
    fourth?: unknown,
  ): Promise<Entry<T> | undefined> {
    refuseLateFence("update", fourth);
    check("the callback of update", change, is.function);
    const { ttl, lease: given, fence, ...wait } = checkExpiry("update", options, rulesOf.update);
    const short = check("the key", key, is.name);
    const name = this.#entries.fullKey(short);
    const { clock } = this.#client;
    const call = wholeCall(clock, wait);
    const queue = new UpdateQueue(this.#client, name);
    return bounded(clock, wait, async (bounds) => {
      for (let conflicts = 0; conflicts < conflictsMax; conflicts++) {
        if (conflicts > 0) await queue.enter(bounds.signal, call.timeoutMs);
        let outcome: Parameters<UpdateQueue["leave"]>[0] = "no write";
        try {
          const [kv] = (await beforeWrite(this.#client.kv.get(name, call), call)).kvs;
          // The callback gets a copy of its own, because it may change it.
          const copy = await beforeWrite(this.#entries.read(kv && { ...kv, value: kv.value.slice() }, call), call);
          const edit = kv && copy && this.#entries.editOf(kv.value, copy.value);
          const value = await queue.runCallback(() => bounds.race(Promise.resolve(change(copy?.value))));
          if (value === undefined) return undefined;
          if (queue.mustGiveWay) continue;
          const lease = ttl === undefined ? (given ?? kv?.lease) : undefined;
          // A key that another client has taken over is no longer the announcement's.
          if (kv === undefined || announcedLeases(this.#client, name).includes(kv.lease)) {
            refuseAnnounced(this.#client, name, lease ?? 0n);
          }
          const put = { ...call, fence, ifRevision: kv?.modRevision ?? 0, lease, ttl };
          const written = await this.#write(short, this.#entries.encode(short, value, edit), put);
          outcome = written === undefined ? "conflict" : "written";
          if (written !== undefined) return written;
        } finally {
          queue.leave(outcome);
        }
        await this.#client.sleep(Math.min(conflictPauseMsMax, 2 ** conflicts) * clock.random(), bounds.signal);
      }
      throw new ConcurrencyError("updateConflict", JSON.stringify(name));
    });
  }

  /**
   * Resolves with true if a key was deleted. With `ifRevision`, it deletes only the value that was written at that
   * revision.
   */
  delete(key: string, options: WriteOptions & { readonly ifRevision: number }): Promise<boolean>;
  delete(key: string, options?: WriteOptions & Unconditional): Promise<boolean>;
  async delete(
    key: string,
    options: WriteOptions & { readonly ifRevision?: number } = {},
    third?: unknown,
  ): Promise<boolean> {
    refuseLateFence("delete", third);
    const { ifRevision, ...call } = checkOptions("delete", options, rulesOf.delete);
    if (ifRevision === undefined) return (await this.#client.kv.delete(this.#entries.fullKey(key), call)).deleted > 0;
    const txn = { compare: [this.compare.revision(key, ifRevision)], success: [this.op.delete(key)] };
    const { succeeded } = await this.#client.kv.txn(txn, call);
    return succeeded && ifRevision !== 0;
  }

  /** Deletes every key of the keyspace, or of a part of it, at one revision. Resolves with their number. */
  deleteAll(options?: PrefixOptions & WriteOptions): Promise<number>;
  async deleteAll(options: PrefixOptions & WriteOptions = {}, second?: unknown): Promise<number> {
    refuseSecondArgument("deleteAll", second);
    const { prefix = "", signal, timeoutMs, metadata, fence } = checkDeleteAll(options);
    const range = { prefix: true, signal, timeoutMs, metadata, fence };
    return (await this.#client.kv.delete(this.#entries.fullKey(prefix), range)).deleted;
  }

  /** The entries by ascending key, however many, all at one revision. */
  list(options: ListOptions & KeysOnly): Loop<ListedKey>;
  list(options?: ListOptions): Loop<Entry<T>>;
  list(options: ListOptions = {}, second?: unknown): Loop<ListedKey> {
    refuseSecondArgument("list", second);
    const checked = checkOptions("list", options, rulesOf.list);
    if ((checked.limit ?? 0) < 0) throw new TypeError("the option limit of list must not be negative");
    return loopCall(this.#client.clock, checked, (call) => this.#listing.list(checked, call));
  }

  /**
   * One page of what `list` yields, and a cursor for the next. Each page shows the current keys, so a compaction does not affect
   * a cursor. For pages of one state, pass the first page's `revision` too; that rejects with the reason `compacted` once it is
   * gone. Rejects with `InvalidCursorError` for a cursor that is damaged or belongs to another list.
   */
  page(options: KeyspacePageOptions & KeysOnly): Promise<Page<ListedKey>>;
  page(options?: KeyspacePageOptions): Promise<Page<Entry<T>>>;
  async page(options: KeyspacePageOptions = {}, second?: unknown): Promise<Page<ListedKey>> {
    refuseSecondArgument("page", second);
    return this.#listing.page(checkOptions("page", options, rulesOf.page));
  }

  /**
   * Each change, without a gap and without a repetition, whatever happens to connections. Throws `CompactedError` when changes
   * were missed, and `HistoryChangedError` after a restore. Without `fromRevision` or `withCurrent` it begins when the server has
   * registered it. This client's later writes wait up to two seconds for that, but another client's may be left out.
   */
  watch(options?: WatchStart & PrefixOptions): Loop<Change<T>>;
  watch(options: WatchStart & PrefixOptions = {}, second?: unknown): Loop<Change<T>> {
    refuseSecondArgument("watch", second);
    const checked = checkOptions("watch", options, rulesOf.watch);
    return this.#watch(this.#entries.fullKey(checked.prefix ?? ""), { prefix: true }, checked);
  }

  /** Works like `watch`, for one key. */
  watchKey(key: string, options: WatchStart = {}): Loop<Change<T>> {
    return this.#watch(
      this.#entries.fullKey(key),
      { prefix: false },
      checkOptions("watchKey", options, rulesOf.watchKey),
    );
  }

  /** The puts and deletions of a key up to now, oldest first, as far back as the last compaction. */
  history(key: string, wait: CallOptions = {}): Loop<Change<T>> {
    const name = this.#entries.fullKey(key);
    return loopCall(this.#client.clock, checkOptions("history", wait, rulesOf.history), (call) =>
      this.#entries.changes(keyHistory(this.#client, name, call), call),
    );
  }

  /**
   * All values by key: now, and again after each change; changes that happen while the loop is busy are shown together. After an
   * outage, a compaction or a restore it reads the keys again, and may then repeat the last state. Each map is a copy.
   */
  follow(options?: FollowOptions): Loop<ReadonlyMap<string, T>>;
  follow(options: FollowOptions = {}, second?: unknown): Loop<ReadonlyMap<string, T>> {
    refuseSecondArgument("follow", second);
    return this.#follow(options, valuesOf);
  }

  /** Works like `follow`, with the revision of each state. */
  followWithRevision(options?: FollowOptions): Loop<FollowedState<T>>;
  followWithRevision(options: FollowOptions = {}, second?: unknown): Loop<FollowedState<T>> {
    refuseSecondArgument("followWithRevision", second);
    return this.#follow(options, (states) => states);
  }

  /**
   * A copy of the keys in memory, which is kept up to date until it is closed. It resolves when all keys have been read, and waits
   * through an outage for that. `signal` and `timeoutMs` limit only this wait.
   */
  async view(options: FollowOptions = {}): Promise<View<T>> {
    const {
      keepLastValid = false,
      prefix = "",
      signal,
      timeoutMs,
      metadata,
    } = checkOptions("view", options, rulesOf.follow);
    const viewed = { entries: this.#entries, prefix: this.#entries.fullKey(prefix), keepLastValid };
    return openView(this.#client, viewed, { signal, timeoutMs, metadata });
  }

  #follow<Item>(
    options: FollowOptions,
    show: (states: AsyncGenerator<FollowedState<T>, void, undefined>) => AsyncGenerator<Item, void, undefined>,
  ): Loop<Item> {
    const { keepLastValid, prefix: part, ...wait } = checkOptions("follow", options, rulesOf.follow);
    const read = (kv: KeyValue, last: { readonly value: T } | undefined): { readonly value: T } | undefined =>
      this.#entries.decodeValid(kv) ?? (keepLastValid === true ? last : undefined);
    const prepare = this.#entries.prepare.bind(this.#entries);
    return loopCall(this.#client.clock, wait, (call) =>
      show(followPrefix(this.#client, { prefix: this.#entries.prefix, part, read, prepare }, call)),
    );
  }

  #putOp(
    key: string,
    { bytes, checking }: Encoded<T>,
    { ttl, ...options }: Pick<ExpiryOptions, "lease" | "ttl">,
  ): ExpiringOp & CheckedOp {
    const name = this.#entries.fullKey(key);
    return { ...op.put(name, bytes, options), ...(ttl && { ttl }), ...(checking && { checking }) };
  }

  /** Resolves with undefined if `ifRevision` does not hold. */
  async #write(key: string, encoded: Encoded<T>, options: CheckedPut): Promise<Entry<T> | undefined> {
    const { ifRevision, lease = 0n, ttl, ...given } = options;
    const call = encoded.checking === undefined ? given : await afterChecks(this.#client, [encoded.checking], given);
    const { bytes, value } = encoded;
    if (ifRevision === undefined && ttl === undefined) {
      const name = this.#entries.fullKey(key);
      const { header } = await this.#client.kv.put(name, bytes, { ...call, lease });
      return entryOf({ key, value, revision: header.revision, lease });
    }
    const txn = {
      compare: ifRevision === undefined ? [] : [this.compare.revision(key, ifRevision)],
      success: [this.#putOp(key, { bytes, value, checking: undefined }, { lease, ttl })],
    };
    const { response, leases } = await expiringTxn(this.#client, txn, call, { mayDetach: true });
    if (!response.succeeded) return undefined;
    return entryOf({ key, value, revision: response.header.revision, lease: leases.get(ttl ?? 0) ?? lease });
  }

  #watch(key: string, range: { readonly prefix: boolean }, options: WatchStart): Loop<Change<T>> {
    const { fromRevision, withCurrent } = options;
    if (withCurrent && fromRevision) throw new TypeError("a watch takes fromRevision or withCurrent, not both");
    const events = withCurrent ? currentAndLaterEvents : watchEvents;
    return loopCall(this.#client.clock, options, (call) =>
      this.#entries.changes(
        events(this.#client, key, {
          ...call,
          ...range,
          startRevision: fromRevision,
          prevKv: true,
          precedesWrites: true,
        }),
        call,
      ),
    );
  }
}

function warnOfInvalid({ message }: InvalidValueError): void {
  process.emitWarning(message, "EtcdInvalidValueWarning");
}
