/** How values become bytes and back. */

import { brand } from "@etcd-ts/api";
import { toBytes, toText } from "../keys.js";
import { check, is } from "../options.js";

/**
 * `decode` throws for bytes that are not a valid value. `get` then rejects with an `InvalidValueError`; loops skip the
 * key.
 */
export interface Codec<T> {
  /** Throws for a value that cannot be encoded. */
  encode(value: T): Uint8Array;
  /** The bytes may be kept, not changed. */
  decode(bytes: Uint8Array): T;
}

/** A stored value that the keyspace's codec cannot decode. `cause` is what the codec threw. */
export class InvalidValueError extends TypeError {
  static {
    brand(InvalidValueError, "InvalidValueError");
  }

  /** The whole key, with the keyspace's prefix. */
  readonly key: string;
  /** The revision at which the value was written. */
  readonly revision: number;

  constructor(key: string, revision: number, cause: unknown) {
    const why = cause instanceof Error ? cause.message : String(cause);
    super(`the value of ${JSON.stringify(key)} cannot be decoded: ${why}`, { cause });
    this.key = key;
    this.revision = revision;
  }
}

/** UTF-8. Invalid bytes become U+FFFD. */
export const text: Codec<string> = { encode: toBytes, decode: toText };

// What is read must fit `new Response()`, which wants an ArrayBuffer behind it, and every Uint8Array may be written.
// biome-ignore-start lint/suspicious: only `any` allows both, and the directive must stay in the declaration file
/** @ts-ignore Before TypeScript 5.7, Uint8Array has no type parameter. */
type ByteArray = Uint8Array<any>;
// biome-ignore-end lint/suspicious: see above

/** The bytes as they are. */
export const bytes: Codec<ByteArray> = { encode: toBytes, decode: (stored) => stored.slice() };

/**
 * JSON. `validate` makes a `T` of what was parsed, or throws: a schema's `parse` fits. It also checks what is written, in
 * the form in which readers will parse it. An asynchronous one checks only what is read, and the values are its promises.
 * Without it, values are not checked.
 */
export function json<T>(validate?: (value: unknown) => T): Codec<T> {
  // Plain JavaScript callers may pass null for no validator.
  validate ??= undefined;
  if (validate !== undefined) check("the argument of json, such as schema.parse,", validate, is.function);
  return {
    encode: (value) => {
      const encoded = JSON.stringify(value);
      if (encoded === undefined) throw new TypeError(`${typeof value} has no JSON form`);
      if (validate !== undefined) handled(validate(JSON.parse(encoded)));
      return toBytes(encoded);
    },
    decode: (stored) => {
      // Some editors start a file with a byte order mark, which JSON.parse refuses.
      const value: unknown = JSON.parse(toText(stored).replace(/^\ufeff/, ""));
      return validate === undefined ? (value as T) : handled(validate(value));
    },
  };
}

/**
 * A promise that is never awaited, such as that of a change's previous value, must not end the process when it rejects.
 */
function handled<T>(result: T): T {
  if (typeof (result as PromiseLike<unknown> | undefined)?.then === "function") Promise.resolve(result).catch(() => {});
  return result;
}
