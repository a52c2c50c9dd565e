/** Turns a keyspace's keys and values into bytes, and stored pairs and events into entries and changes. */

import { type Event, Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import { bounded, type Wait } from "../bounds.js";
import { toBytes, toText } from "../keys.js";
import { check, is } from "../options.js";
import type { ClientClock } from "../transport.js";
import { type Codec, InvalidValueError, isJson, isPlain } from "./codec.js";
import { isBinaryName, nameOf } from "./key-name.js";
import { type Encoding, editOf } from "./update-edit.js";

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

/** A value that is ready to be written, once `checking` has resolved. */
export interface Encoded<T> {
  /** For an update, they too are known only then. */
  bytes: Uint8Array;
  /** It rejects if an asynchronous check refuses the value. */
  readonly checking: Promise<unknown> | undefined;
  /** What the write resolves with. */
  value: T;
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | null | undefined)?.then === "function";
}

export function entryOf<T>(fields: Entry<T>): Entry<T> {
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
    // A program that only reads or only writes needs only one half of a codec.
    check("the codec's encode or decode", codec?.encode ?? codec?.decode, is.function);
    this.#codec = codec;
    this.#onInvalid = onInvalid;
  }

  fullKey(key: string): string {
    return this.prefix + check("the key", key, is.name);
  }

  /** Encodes a value, and checks it by reading it back. Throws TypeError, unless only an asynchronous check refuses it. */
  encode(key: string, value: unknown, encoding?: Encoding): Encoded<T> {
    const codec = this.#codec;
    const refuse = (cause: unknown): never => {
      const why = cause instanceof Error ? cause.message : String(cause);
      throw new TypeError(`the value for ${JSON.stringify(this.prefix + key)} cannot be encoded: ${why}`, { cause });
    };
    const resultOf = (output: unknown): T => {
      if (codec.transforms === true) return output as T;
      if (typeof output !== "boolean" || typeof value !== "object" || value === null || !isJson(codec))
        return value as T;
      throw new TypeError(`it would be read as ${output}; the function given to json must return the value, or throw`);
    };
    try {
      const written = encoding === undefined ? codec.encode(value) : encoding(value);
      const isMerged = encoding !== undefined && isJson(codec) && written instanceof Promise;
      const bytes = isMerged ? new Uint8Array() : toBytes(written as Uint8Array);
      if (isPlain(codec) || codec.decode === undefined) return { bytes, checking: undefined, value: value as T };
      const read = isMerged ? undefined : codec.decode(bytes.slice());
      if (!isMerged && !isThenable(read)) return { bytes, checking: undefined, value: resultOf(read) };
      const finish = async (): Promise<void> => {
        const done = isMerged ? await written : { bytes, read: await read };
        [encoded.bytes, encoded.value] = [done.bytes, resultOf(done.read)];
      };
      const encoded: Encoded<T> = { bytes, checking: finish().catch(refuse), value: value as T };
      // An operation that is never committed must not end the process.
      encoded.checking?.catch(() => {});
      return encoded;
    } catch (cause) {
      return refuse(cause);
    }
  }

  /** The encoding of a value that is made from `value`, which was read from `stored`. */
  editOf(stored: Uint8Array, value: T): Encoding {
    return editOf(this.#codec, stored, value);
  }

  /** Decodes one pair, as `prepare` and `decode` do. */
  async read(kv: KeyValue | undefined, wait: Wait): Promise<Entry<T> | undefined> {
    await this.prepare([kv], wait);
    return kv === undefined ? undefined : this.decode(kv);
  }

  /** Pairs must go through this before they are decoded. It returns a promise if a schema's asynchronous checks are under way. */
  prepare(pairs: readonly (KeyValue | undefined)[], wait: Wait): Promise<unknown> | undefined {
    if (isPlain(this.#codec)) return undefined;
    const checks = pairs.flatMap((kv) => (kv && this.#prepare(kv)) ?? []);
    return checks.length === 0 ? undefined : bounded(this.#clock, wait, (bounds) => bounds.race(Promise.all(checks)));
  }

  #prepare(kv: KeyValue): Promise<void> | undefined {
    const keep = (value: unknown): undefined => void this.#prepared.set(kv, { value: value as T });
    const fail = (cause: unknown): undefined => void this.#prepared.set(kv, { cause });
    try {
      const value = this.#codec.decode(kv.value);
      return isThenable(value) ? Promise.resolve(value).then(keep, fail) : keep(value);
    } catch (cause) {
      return fail(cause);
    }
  }

  /** Throws `InvalidValueError`. */
  decode(kv: KeyValue): Entry<T> {
    const key = this.nameOf(kv);
    if (isBinaryName(key)) throw binaryKeyError(kv);
    try {
      const prepared = this.#prepared.get(kv);
      if (prepared !== undefined && "cause" in prepared) throw prepared.cause;
      const value = prepared === undefined ? (this.#codec.decode(kv.value) as T) : prepared.value;
      return entryOf({ key, value, revision: kv.modRevision, lease: kv.lease });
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

  /** Reports a key that is not UTF-8, and returns undefined for it. */
  listedKey(kv: KeyValue): ListedKey | undefined {
    const key = this.nameOf(kv);
    if (!isBinaryName(key)) return { key, revision: kv.modRevision };
    this.#onInvalid(binaryKeyError(kv));
    return undefined;
  }

  nameOf({ key }: KeyValue): string {
    return nameOf(key, this.prefix);
  }

  async *changes(events: AsyncIterable<Event>, wait: Wait): AsyncGenerator<Change<T>, void, undefined> {
    for await (const { type, kv, prevKv } of events) {
      if (kv === undefined) continue;
      const checking = this.prepare([type === Event_EventType.DELETE ? undefined : kv, prevKv], wait);
      if (checking !== undefined) await checking;
      const before = this.#previous(prevKv);
      if (type === Event_EventType.DELETE) {
        const key = this.nameOf(kv);
        if (!isBinaryName(key)) yield { type: "delete", key, revision: kv.modRevision, ...before };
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
}

function binaryKeyError({ key, modRevision }: KeyValue): InvalidValueError {
  const cause = new TypeError("its key is not UTF-8; use the low-level client");
  return new InvalidValueError(toText(key), modRevision, cause);
}
