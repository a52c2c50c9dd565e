/** Keys below a prefix, named without it, with typed values. */

import { isEtcdError } from "@etcd-ts/api";
import { type Event, Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import { bounded, type Wait } from "../bounds.js";
import type { CallOptions } from "../caller.js";
import type { EtcdClient } from "../client.js";
import { ConcurrencyError } from "../concurrency/errors.js";
import { toText } from "../keys.js";
import { type Loop, leavable } from "../leavable.js";
import { type Compare, compare, type Op, op } from "../ops.js";
import { callRules, check, checkOptions, is, type Rules, waitRules } from "../options.js";
import { type Codec, InvalidValueError } from "./codec.js";
import { followPrefix } from "./follow.js";
import { keyHistory } from "./history.js";

/** A key with its value, as it was read or written. */
export interface Entry<T> {
  readonly key: string;
  readonly value: T;
  /** At which the key was last written: `ifRevision` of a change that must not overwrite another. */
  readonly revision: number;
  /** The key is deleted with this lease; 0 = never. */
  readonly lease: bigint;
}

/** `previous` is absent where there was nothing before, it has been compacted, or it cannot be decoded. */
export type Change<T> =
  | { readonly type: "put"; readonly entry: Entry<T>; readonly previous?: Entry<T> }
  | { readonly type: "delete"; readonly key: string; readonly revision: number; readonly previous?: Entry<T> };

/** When a written key is deleted. At most one of the two; by default never. */
export interface ExpiryOptions extends Wait {
  /** The key is deleted with this lease. */
  readonly lease?: bigint | undefined;
  /** The key is deleted after so many seconds, unless it is written again. The server raises a TTL below its minimum. */
  readonly ttl?: number | undefined;
}

export interface KeyspaceOptions {
  /**
   * Called for each stored value that `list`, `watch`, `follow` or `history` skips because it cannot be decoded. What it throws
   * ends the loop. Default: a process warning.
   */
  readonly onInvalid?: ((error: InvalidValueError) => void) | undefined;
}

/** Operations on a keyspace, for `Etcd.commit`. */
export interface KeyspaceOps<T> {
  put(key: string, value: T, options?: { readonly lease?: bigint | undefined }): Op;
  delete(key: string): Op;
}

/** Conditions on a keyspace, for `Etcd.commit`. */
export interface KeyspaceCompares {
  /** The key was last written at this revision; 0 = it does not exist. */
  revision(key: string, revision: number): Compare;
  exists(key: string): Compare;
  absent(key: string): Compare;
}

const getRules: Rules = { ...callRules, revision: is.integer, serializable: is.boolean, notBefore: is.integer };
const expiryRules: Rules = { ...callRules, lease: is.id, ttl: is.positive };
const putRules: Rules = { ...expiryRules, ifRevision: is.integer };
const deleteRules: Rules = { ...callRules, ifRevision: is.integer };
/** Conflicts after which `update` gives up, and its longest pause between two attempts. */
const conflictsMax = 1000;
const conflictPauseMsMax = 100;

/** The keys below a prefix, named without it; made by `Etcd.keyspace`. */
export class Keyspace<T> {
  readonly op: KeyspaceOps<T> = {
    put: (key, value, options = {}) => {
      checkOptions("op.put", options, { lease: is.id });
      return op.put(this.#fullKey(key), this.#encode(key, value), options);
    },
    delete: (key) => op.delete(this.#fullKey(key)),
  };
  readonly compare: KeyspaceCompares = {
    revision: (key, revision) => compare.modRevision(this.#fullKey(key), "=", revision),
    exists: (key) => compare.modRevision(this.#fullKey(key), ">", 0),
    absent: (key) => compare.modRevision(this.#fullKey(key), "=", 0),
  };
  readonly #client: EtcdClient;
  readonly #prefix: string;
  readonly #codec: Codec<T>;
  readonly #onInvalid: (error: InvalidValueError) => void;

  constructor(client: EtcdClient, prefix: string, codec: Codec<T>, options: KeyspaceOptions = {}) {
    check("the prefix", prefix, is.string);
    check("the codec's encode", codec?.encode, is.function);
    check("the codec's decode", codec.decode, is.function);
    checkOptions("keyspace", options, { onInvalid: is.function });
    this.#client = client;
    this.#prefix = prefix;
    this.#codec = codec;
    this.#onInvalid = options.onInvalid ?? (({ message }) => process.emitWarning(message, "EtcdInvalidValueWarning"));
  }

  /** `revision`: as it was then. Rejects with `InvalidValueError` when the value cannot be decoded. */
  async get(key: string, options: Wait & { readonly revision?: number } = {}): Promise<Entry<T> | undefined> {
    checkOptions("get", options, getRules);
    const { kvs } = await this.#client.kv.get(this.#fullKey(key), options);
    return kvs[0] === undefined ? undefined : this.#entry(kvs[0]);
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
    checkExpiry("put", options, putRules);
    const { ifRevision, lease: given = 0n, ttl, ...call } = options;
    const [name, bytes] = [this.#fullKey(key), this.#encode(key, value)];
    const write = async (lease: bigint, sending: CallOptions): Promise<Entry<T> | undefined> => {
      if (ifRevision === undefined) {
        const { header } = await this.#client.kv.put(name, bytes, { ...sending, lease });
        return { key, value, revision: header.revision, lease };
      }
      const txn = { compare: [this.compare.revision(key, ifRevision)], success: [op.put(name, bytes, { lease })] };
      const { header, succeeded } = await this.#client.kv.txn(txn, sending);
      return succeeded ? { key, value, revision: header.revision, lease } : undefined;
    };
    return ttl === undefined ? write(given, call) : writeWithTtl(this.#client, ttl, call, write);
  }

  /**
   * Writes what `change` makes of the current value, and starts again when somebody else wrote the key meanwhile, so `change`
   * may run several times. When it returns undefined, nothing is written. The key keeps its lease, unless the options give one.
   * Resolves with the resulting entry.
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
    checkExpiry("update", options, { ...waitRules, lease: is.id, ttl: is.positive });
    const { clock } = this.#client;
    const { ttl } = options;
    return bounded(clock, options, async (bounds) => {
      const { signal } = bounds;
      for (let conflicts = 0; conflicts < conflictsMax; conflicts++) {
        const current = await this.get(key, { signal });
        const value = await bounds.race(Promise.resolve(change(current?.value)));
        if (value === undefined) return current;
        const lease = ttl === undefined ? (options.lease ?? current?.lease) : undefined;
        const written = await this.put(key, value, { ifRevision: current?.revision ?? 0, lease, ttl, signal });
        if (written !== undefined) return written;
        await this.#client.sleep(Math.min(conflictPauseMsMax, 2 ** conflicts) * clock.random(), signal);
      }
      throw new ConcurrencyError("updateConflict", JSON.stringify(this.#fullKey(key)));
    });
  }

  /** True when a key was deleted. With `ifRevision` only the value that was written at that revision is. */
  async delete(key: string, options: Wait & { readonly ifRevision?: number } = {}): Promise<boolean> {
    checkOptions("delete", options, deleteRules);
    const { ifRevision, ...call } = options;
    if (ifRevision === undefined) return (await this.#client.kv.delete(this.#fullKey(key), call)).deleted > 0;
    const txn = { compare: [this.compare.revision(key, ifRevision)], success: [this.op.delete(key)] };
    const { succeeded } = await this.#client.kv.txn(txn, call);
    return succeeded && ifRevision !== 0;
  }

  /** All entries by ascending key, however many, all at one revision. */
  list(wait: Wait = {}): Loop<Entry<T>> {
    checkOptions("list", wait, waitRules);
    return leavable(this.#client.clock, wait, (signal) => this.#entries(signal));
  }

  /**
   * Each change, without a gap and without a repetition, whatever happens to connections. Throws `CompactedError` when changes
   * were missed, and `HistoryChangedError` after a restore. Without `fromRevision` it begins when the server has registered it:
   * a change made meanwhile may be left out.
   */
  watch(options: Wait & { readonly fromRevision?: number } = {}): Loop<Change<T>> {
    checkOptions("watch", options, { ...waitRules, fromRevision: is.integer });
    return leavable(this.#client.clock, options, (signal) => {
      // Here, and not in the generator, which only begins when it is asked for its first item.
      const range = { prefix: true, startRevision: options.fromRevision, prevKv: true, signal };
      return this.#changes(this.#client.watch(this.#prefix, range).events());
    });
  }

  /** The puts and deletions of a key up to now, oldest first, as far back as the last compaction. */
  history(key: string, wait: Wait = {}): Loop<Change<T>> {
    checkOptions("history", wait, waitRules);
    const name = this.#fullKey(key);
    return leavable(this.#client.clock, wait, (signal) => this.#changes(keyHistory(this.#client, name, signal)));
  }

  /**
   * All values by key: now, and again after each change; changes that happen while the loop is busy are shown together. After an
   * outage, a compaction or a restore it reads the keys again, and may then repeat the last state. Each map is a copy.
   */
  follow(wait: Wait = {}): Loop<ReadonlyMap<string, T>> {
    checkOptions("follow", wait, waitRules);
    const read = (kv: KeyValue): Entry<T> | undefined => this.#validEntry(kv);
    return leavable(this.#client.clock, wait, (signal) => followPrefix(this.#client, this.#prefix, read, signal));
  }

  async *#entries(signal: AbortSignal): AsyncGenerator<Entry<T>, void, undefined> {
    for await (const { kvs } of this.#client.kv.responses(this.#prefix, { prefix: true, signal })) {
      for (const kv of kvs) {
        const entry = this.#validEntry(kv);
        if (entry !== undefined) yield entry;
      }
    }
  }

  async *#changes(events: AsyncIterable<Event>): AsyncGenerator<Change<T>, void, undefined> {
    for await (const { type, kv, prevKv } of events) {
      if (kv === undefined) continue;
      const before = this.#previous(prevKv);
      if (type === Event_EventType.DELETE) {
        yield { type: "delete", key: this.#nameOf(kv), revision: kv.modRevision, ...before };
        continue;
      }
      const entry = this.#validEntry(kv);
      if (entry !== undefined) yield { type: "put", entry, ...before };
    }
  }

  /** An invalid value that has been overwritten is not reported again. */
  #previous(kv: KeyValue | undefined): { readonly previous?: Entry<T> } {
    try {
      return kv === undefined ? {} : { previous: this.#entry(kv) };
    } catch {
      return {};
    }
  }

  #fullKey(key: string): string {
    check("the key", key, is.string);
    return this.#prefix + key;
  }

  #nameOf({ key }: KeyValue): string {
    return toText(key).slice(this.#prefix.length);
  }

  #encode(key: string, value: T): Uint8Array {
    try {
      return this.#codec.encode(value);
    } catch (cause) {
      const why = cause instanceof Error ? cause.message : String(cause);
      throw new TypeError(`the value for ${JSON.stringify(this.#prefix + key)} cannot be encoded: ${why}`, { cause });
    }
  }

  #validEntry(kv: KeyValue): Entry<T> | undefined {
    try {
      return this.#entry(kv);
    } catch (error) {
      this.#onInvalid(error as InvalidValueError);
      return undefined;
    }
  }

  #entry(kv: KeyValue): Entry<T> {
    try {
      const value = this.#codec.decode(kv.value);
      return { key: this.#nameOf(kv), value, revision: kv.modRevision, lease: kv.lease };
    } catch (cause) {
      throw new InvalidValueError(toText(kv.key), kv.modRevision, cause);
    }
  }
}

function checkExpiry(method: string, options: ExpiryOptions, rules: Rules): void {
  checkOptions(method, options, rules);
  if (options.ttl !== undefined && options.lease !== undefined)
    throw new TypeError(`${method} takes ttl or lease, not both`);
}

/** Grants a lease for one write, and revokes it when the write has certainly not happened. */
function writeWithTtl<R>(
  client: EtcdClient,
  ttl: number,
  { metadata, ...wait }: CallOptions,
  write: (lease: bigint, call: CallOptions) => Promise<R | undefined>,
): Promise<R | undefined> {
  return bounded(client.clock, wait, async ({ signal }) => {
    const { id } = await client.lease.grant(ttl, { signal, metadata });
    // When this fails, the lease runs out by itself.
    const revoke = (): Promise<unknown> => client.lease.revoke(id, { signal, metadata }).catch(() => {});
    try {
      const result = await write(id, { signal, metadata });
      if (result === undefined) await revoke();
      return result;
    } catch (error) {
      if (isEtcdError(error) && error.outcome === "notDone") await revoke();
      throw error;
    }
  });
}
