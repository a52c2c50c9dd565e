/** How values become bytes and back. */

import { types } from "node:util";
import { brand } from "@etcd-ts/api";
import { warnOnce } from "../ignored-options.js";
import { toBytes, toText } from "../keys.js";
import { check, is, type Rule } from "../options.js";
import { handled, isStandardSchema, parse, parseLater, type StandardSchema } from "./standard-schema.js";

/**
 * `decode` throws for bytes that are not a valid value. `get` then rejects with an `InvalidValueError`; loops skip the
 * key.
 */
export interface Codec<T, Input = T> {
  /** Throws for a value that cannot be encoded. */
  encode(value: Input): Uint8Array;
  /** The bytes may be kept, not changed. */
  decode(bytes: Uint8Array): T;
  /** What is read can differ from what was written, also in its type. Writes then resolve with the value as it is read. */
  readonly transforms?: boolean;
  /** @internal `decode` may return a promise although its type shows none. The keyspace then waits for the value. */
  readonly hidesPromises?: boolean;
}

/** What to call instead of a codec's `decode` if the result is awaited. A codec that wraps that function is not bypassed. */
const laterDecoders: WeakMap<object, (bytes: Uint8Array) => unknown> = new WeakMap();

/** @internal Returns the value, or a promise of it. */
export function decodeLater(codec: Codec<unknown, never>, bytes: Uint8Array): unknown {
  const decode = laterDecoders.get(codec.decode);
  return decode === undefined ? codec.decode(bytes) : decode(bytes);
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

/** JSON that an asynchronous schema of Valibot checks when it is read. The values are promises. */
export function json<Output, Input = Output>(
  schema: StandardSchema<Input, Output> & { readonly async: true },
): Codec<Promise<Output>, Input> & { readonly transforms: true };
/**
 * JSON that a Standard Schema checks, such as one of zod or Valibot. Writes take the schema's input and store it as it is. Reads
 * give the schema's output. An asynchronous check cannot stop a write, but reads wait for it.
 */
export function json<Output, Input = Output>(
  schema: StandardSchema<Input, Output>,
): Codec<Output, Input> & { readonly transforms: true };
/**
 * JSON. `validate` makes a `T` of what was parsed, or throws. It also checks what is written, in the form in which readers will
 * parse it. An asynchronous one checks only what is read, and the values are its promises. Without it, values are not checked.
 */
export function json<T>(validate?: (value: unknown) => T): Codec<T>;
export function json(given?: StandardSchema | ((value: unknown) => unknown)): Codec<unknown> {
  if (isStandardSchema(given)) {
    const hidesPromises = !("async" in given && given.async === true);
    const codec = json((value) => parse(given, value));
    laterDecoders.set(codec.decode, json((value) => parseLater(given, value)).decode);
    return { ...codec, transforms: true, hidesPromises };
  }
  // Plain JavaScript callers may pass null for no validator.
  const validate = given ?? undefined;
  if (validate !== undefined) check("the argument of json", validate, validatorRule);
  return {
    encode: (value) => {
      if (types.isPromise(value)) throw new TypeError("a promise has no JSON form; await it first");
      const encoded = JSON.stringify(value);
      if (encoded === undefined) throw new TypeError(`${typeof value} has no JSON form`);
      // A replacer is slow, so it runs only where a collection may have been lost.
      if (encoded.includes("{}")) JSON.stringify(value, warnOfCollection);
      if (validate !== undefined) handled(validate(JSON.parse(encoded)));
      return toBytes(encoded);
    },
    decode: (stored) => {
      // Some editors start a file with a byte order mark, which JSON.parse refuses.
      const value: unknown = JSON.parse(toText(stored).replace(/^\ufeff/, ""));
      return validate === undefined ? value : handled(validate(value));
    },
  };
}

const validatorRule: Rule = { ...is.function, expected: "a Standard Schema or a function" };

function warnOfCollection(_key: string, value: unknown): unknown {
  if (types.isMap(value)) warnOnce("json stores a Map as {}", "write Object.fromEntries(map)");
  if (types.isSet(value)) warnOnce("json stores a Set as {}", "write [...set]");
  if (types.isPromise(value)) warnOnce("json stores a promise as {}", "await it first");
  return value;
}
