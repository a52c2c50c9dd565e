/** How values become bytes and back. */

import { brand } from "@etcd-ts/api";
import { toBytes, toText } from "../keys.js";
import { check, is } from "../options.js";

/** `decode` throws for bytes that are no such value. `get` then rejects with an `InvalidValueError`; loops skip the key. */
export interface Codec<T> {
  /** Throws for what has no such form. */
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
  /** At which the value was written. */
  readonly revision: number;

  constructor(key: string, revision: number, cause: unknown) {
    const why = cause instanceof Error ? cause.message : String(cause);
    super(`the value of ${JSON.stringify(key)} cannot be decoded: ${why}`, { cause });
    this.key = key;
    this.revision = revision;
  }
}

/** UTF-8; bytes that are none become U+FFFD. */
export const text: Codec<string> = { encode: toBytes, decode: toText };

/**
 * JSON. `validate` makes a `T` of what was parsed, or throws: a schema's `parse` fits. It also checks what is written, in
 * the form in which readers will parse it. Without it, values are not checked.
 */
export function json<T>(validate?: (value: unknown) => T): Codec<T> {
  if (validate !== undefined) check("the argument of json, such as schema.parse,", validate, is.function);
  return {
    encode: (value) => {
      const encoded = JSON.stringify(value);
      if (encoded === undefined) throw new TypeError(`${typeof value} has no JSON form`);
      if (validate !== undefined) refusePromise(validate(JSON.parse(encoded)));
      return toBytes(encoded);
    },
    decode: (bytes) => {
      // Some editors start a file with a byte order mark, which JSON.parse refuses.
      const value: unknown = JSON.parse(toText(bytes).replace(/^\ufeff/, ""));
      return validate === undefined ? (value as T) : validate(value);
    },
  };
}

/** An asynchronous check would fail only after the value was written, and with an unhandled rejection. */
function refusePromise(result: unknown): void {
  if (typeof (result as PromiseLike<unknown> | undefined)?.then !== "function") return;
  Promise.resolve(result).catch(() => {});
  throw new TypeError("the function given to json must not be asynchronous");
}
