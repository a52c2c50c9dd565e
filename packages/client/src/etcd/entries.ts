/** Turns a keyspace's keys and values into bytes, and stored pairs and events into entries and changes. */

import { type Event, Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import { toText } from "../keys.js";
import { check, is } from "../options.js";
import { type Codec, InvalidValueError } from "./codec.js";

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

export function entryOf<T>(fields: Entry<T>): Entry<T> {
  return Object.defineProperty(fields, "toJSON", toJSON);
}

export class Entries<T> {
  readonly prefix: string;
  readonly #codec: Codec<T, unknown>;
  readonly #onInvalid: (error: InvalidValueError) => void;

  constructor(prefix: string, codec: Codec<T, unknown>, onInvalid: (error: InvalidValueError) => void) {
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

  /** Throws `InvalidValueError`. */
  decode(kv: KeyValue): Entry<T> {
    try {
      const value = this.#codec.decode(kv.value);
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

  async *changes(events: AsyncIterable<Event>): AsyncGenerator<Change<T>, void, undefined> {
    for await (const { type, kv, prevKv } of events) {
      if (kv === undefined) continue;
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
