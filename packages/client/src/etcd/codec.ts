/** How values become bytes and back. */

import { brand } from "@etcd-ts/api";
import { toBytes } from "../keys.js";
import { check, is, type Rule } from "../options.js";
import { toJson } from "./json-value.js";
import { isStandardSchema, parse, type StandardSchema } from "./standard-schema.js";

/**
 * `decode` throws or rejects for bytes that are not a valid value. `get` then rejects with an `InvalidValueError`, and loops skip the
 * key. A write is refused if its bytes cannot be decoded.
 */
export interface Codec<T, Input = T> {
  /** Throws for a value that cannot be encoded. */
  encode(value: Input): Uint8Array;
  /** The bytes may be kept, not changed. The keyspace waits for a promise. */
  decode(bytes: Uint8Array): T | Promise<T>;
  /** What is read can differ from what was written, also in its type. Writes then resolve with the value as it is read. */
  readonly transforms?: boolean;
}

/** A stored value that the keyspace's codec cannot decode, or whose key is not UTF-8. `cause` is what the codec threw. */
export class InvalidValueError extends TypeError {
  static {
    brand(InvalidValueError, "InvalidValueError");
  }

  override readonly name = "InvalidValueError";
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

// Without `ignoreBOM`, a leading U+FEFF would be dropped, and a value would not read back as it was written.
const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** UTF-8. Other bytes are an invalid value. */
export const text: Codec<string> = { encode: toBytes, decode: decodeText };

// What is read must fit `new Response()`, which wants an ArrayBuffer behind it, and every Uint8Array may be written.
// biome-ignore-start lint/suspicious: only `any` allows both, and the directive must stay in the declaration file
/** @ts-ignore Before TypeScript 5.7, Uint8Array has no type parameter. */
type ByteArray = Uint8Array<any>;
// biome-ignore-end lint/suspicious: see above

/** The bytes as they are. */
export const bytes: Codec<ByteArray> = { encode: toBytes, decode: copyOf };

/**
 * JSON that a Standard Schema checks, such as one of zod, Valibot or Yup. Writes take the schema's input and store it as it is.
 * Reads give the schema's output. Both wait for asynchronous checks.
 */
export function json<Output, Input = Output>(
  schema: StandardSchema<Input, Output>,
): Codec<Output, Input> & { readonly transforms: true };
/**
 * JSON. `validate` makes a `T` of what was parsed, or throws or rejects. It also checks what is written, in the form in which
 * readers will parse it. Without it, values are not checked.
 */
export function json<T>(validate?: (value: unknown) => T | Promise<T>): Codec<T>;
export function json(given?: StandardSchema | ((value: unknown) => unknown)): Codec<unknown> {
  if (isStandardSchema(given)) return { ...json((value) => parse(given, value)), transforms: true };
  // Plain JavaScript callers may pass null for no validator.
  if (given === undefined || given === null) return { encode: encodeJson, decode: decodeJson };
  check("the argument of json", given, validatorRule);
  return { encode: encodeJson, decode: (stored) => given(decodeJson(stored)) };
}

const validatorRule: Rule = { ...is.function, expected: "a Standard Schema or a function" };

/** Whether the codec writes JSON as `json` does. */
export function isJson(codec: Codec<unknown, never>): boolean {
  return codec.encode === encodeJson;
}

/** Whether the codec reads synchronously, and all that it writes. */
export function isPlain({ encode, decode }: Codec<unknown, never>): boolean {
  return encode === encodeJson
    ? decode === decodeJson
    : encode === toBytes && (decode === decodeText || decode === copyOf);
}

/** Some editors start a file with a byte order mark, which JSON.parse refuses. */
export function withoutMark(document: string): string {
  return document.replace(/^\ufeff/, "");
}

function decodeText(stored: Uint8Array): string {
  try {
    return utf8.decode(stored);
  } catch (cause) {
    throw new TypeError("it is not UTF-8; use the codec bytes", { cause });
  }
}

function encodeJson(value: unknown): Uint8Array {
  return toBytes(toJson(value));
}

function decodeJson(stored: Uint8Array): unknown {
  return JSON.parse(withoutMark(decodeText(stored)));
}

function copyOf(stored: Uint8Array): Uint8Array {
  return stored.slice();
}
