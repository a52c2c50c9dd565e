/** Turns a keyspace's keys and values into bytes, and stored pairs and events into entries and changes. */

import { types } from "node:util";
import { type Event, Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import { bounded, type Wait } from "../bounds.js";
import { toText } from "../keys.js";
import { check, is } from "../options.js";
import type { ClientClock } from "../transport.js";
import { type Codec, decodeLater, InvalidValueError } from "./codec.js";

/** A key with its value, as it was read or written. In JSON, its `lease` is a decimal string. */
export interface Entry<T> {
  readonly key: string;
  readonly value: T;
  /** The key was last written at this revision. Pass it as `ifRevision` to a change that must not overwrite another. */
  readonly revision: number;
  /** The key is deleted with this lease; 0 means that it has no lease. */
  readonly lease: bigint;
}

/** An entry that was listed with `keysOnly`. */
export type ListedKey = Pick<Entry<unknown>, "key" | "revision">;

/** `previous` is absent where there was nothing before, it has been compacted, or it cannot be decoded. */
export type Change<T> =
  | { readonly type: "put"; readonly entry: Entry<T>; readonly previous?: Entry<T> }
  | { readonly type: "delete"; readonly key: string; readonly revision: number; readonly previous?: Entry<T> };

/** The property is not enumerable, so that an entry still equals the plain object with its four fields. */
const toJSON: PropertyDescriptor = {
  value(this: Entry<unknown>): object {
    return { ...this, lease: String(this.lease) };
  },
  writable: true,
  configurable: true,
};

/** The pairs that the events have written. */
export function pairsPutBy(events: readonly Event[]): (KeyValue | undefined)[] {
  return events.map(({ type, kv }) => (type === Event_EventType.DELETE ? undefined : kv));
}

function entryOf<T>(fields: Entry<T>): Entry<T> {
  return Object.defineProperty(fields, "toJSON", toJSON);
}

export class Entries<T> {
  readonly prefix: string;
  readonly #codec: Codec<T, unknown>;
  readonly #onInvalid: (error: InvalidValueError) => void;
  readonly #clock: ClientClock;
  /** What `prepare` has made of each pair's value. */
  readonly #prepared: WeakMap<KeyValue, { readonly value: T } | { readonly cause: unknown }> = new WeakMap();

  constructor(
    prefix: string,
    codec: Codec<T, unknown>,
    onInvalid: (error: InvalidValueError) => void,
    clock: ClientClock,
  ) {
    this.#clock = clock;
    this.prefix = prefix;
    this.#codec = codec;
    this.#onInvalid = onInvalid;
  }

  fullKey(key: string): string {
    return this.prefix + check("the key", key, is.name);
  }

  encode(key: string, value: unknown): Uint8Array {
    try {
      return this.#codec.encode(value);
    } catch (cause) {
      const why = cause instanceof Error ? cause.message : String(cause);
      throw new TypeError(`the value for ${JSON.stringify(this.prefix + key)} cannot be encoded: ${why}`, { cause });
    }
  }

  /** The value that a write resolves with. */
  asRead(key: string, value: unknown): T {
    return this.#codec.transforms === true ? this.#codec.decode(this.encode(key, value)) : (value as T);
  }

  /** Waits for a result of `asRead`. The write has been done by then, so a check that fails or takes too long leaves its promise. */
  async written(fields: Entry<T>, wait: Wait): Promise<Entry<T>> {
    const { value } = fields;
    if (this.#codec.hidesPromises !== true || !types.isPromise(value)) return entryOf(fields);
    return bounded(this.#clock, wait, (bounds) => bounds.race(value)).then(
      (resolved) => entryOf({ ...fields, value: resolved as T }),
      () => entryOf(fields),
    );
  }

  /** Pairs must go through this before they are decoded. It returns a promise if a schema's asynchronous checks are under way. */
  prepare(pairs: readonly (KeyValue | undefined)[], wait: Wait): Promise<unknown> | undefined {
    if (this.#codec.hidesPromises !== true) return undefined;
    const checks = pairs.flatMap((kv) => (kv && this.#prepare(kv)) ?? []);
    return checks.length === 0 ? undefined : bounded(this.#clock, wait, (bounds) => bounds.race(Promise.all(checks)));
  }

  #prepare(kv: KeyValue): Promise<void> | undefined {
    const keep = (value: unknown): undefined => void this.#prepared.set(kv, { value: value as T });
    const fail = (cause: unknown): undefined => void this.#prepared.set(kv, { cause });
    try {
      const value = decodeLater(this.#codec, kv.value);
      return types.isPromise(value) ? value.then(keep, fail) : keep(value);
    } catch (cause) {
      return fail(cause);
    }
  }

  /** Throws `InvalidValueError`. */
  decode(kv: KeyValue): Entry<T> {
    try {
      const prepared = this.#prepared.get(kv);
      if (prepared !== undefined && "cause" in prepared) throw prepared.cause;
      const value = prepared === undefined ? this.#codec.decode(kv.value) : prepared.value;
      return entryOf({ key: this.#nameOf(kv), value, revision: kv.modRevision, lease: kv.lease });
    } catch (cause) {
      throw new InvalidValueError(toText(kv.key), kv.modRevision, cause);
    }
  }

  /** Reports a value that cannot be decoded, and returns undefined for it. */
  decodeValid(kv: KeyValue): Entry<T> | undefined {
    try {
      return this.decode(kv);
    } catch (error) {
      this.#onInvalid(error as InvalidValueError);
      return undefined;
    }
  }

  listedKey(kv: KeyValue): ListedKey {
    return { key: this.#nameOf(kv), revision: kv.modRevision };
  }

  async *changes(events: AsyncIterable<Event>, wait: Wait): AsyncGenerator<Change<T>, void, undefined> {
    for await (const { type, kv, prevKv } of events) {
      if (kv === undefined) continue;
      const checking = this.prepare([type === Event_EventType.DELETE ? undefined : kv, prevKv], wait);
      if (checking !== undefined) await checking;
      const before = this.#previous(prevKv);
      if (type === Event_EventType.DELETE) {
        yield { type: "delete", key: this.#nameOf(kv), revision: kv.modRevision, ...before };
        continue;
      }
      const entry = this.decodeValid(kv);
      if (entry !== undefined) yield { type: "put", entry, ...before };
    }
  }

  /** An invalid value that has been overwritten is not reported again. */
  #previous(kv: KeyValue | undefined): { readonly previous?: Entry<T> } {
    try {
      return kv === undefined ? {} : { previous: this.decode(kv) };
    } catch {
      return {};
    }
  }

  #nameOf({ key }: KeyValue): string {
    return toText(key).slice(this.prefix.length);
  }
}
