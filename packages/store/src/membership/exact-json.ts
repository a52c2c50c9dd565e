/**
 * JSON in which integers keep all their digits: member and cluster ids are 64-bit numbers written as bare digits, which
 * `JSON.parse` would round. Strings are written as Go's encoder writes them, so that rows of the database are the bytes
 * a Go member would have stored.
 *
 * The reader accepts RFC 8259 with a bounded depth; an integer becomes a bigint, any other number a number.
 */

import { assert, decodeUtf8, encodeUtf8, isJsonError, JsonScanner, type JsonToken } from "@etcd-ts/api";

export type JsonValue = null | boolean | number | bigint | string | readonly JsonValue[] | JsonObject;
export interface JsonObject {
  readonly [name: string]: JsonValue | undefined;
}

/** What the reader met that is not JSON. */
export class JsonSyntaxError extends Error {
  override readonly name = "JsonSyntaxError";
}

const depthMax = 32;
const whiteSpace = [0x20, 0x09, 0x0a, 0x0d];
/** A generous limit on the characters of a 64-bit number. A longer integer is refused without being computed. */
const integerDigitsMax = 32;

/** Fields whose value is undefined are left out; the others appear in insertion order. */
export function stringifyExact(value: JsonValue): string {
  if (typeof value === "bigint") return value.toString();
  if (typeof value === "string") return quote(value);
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  if (isArray(value)) return `[${value.map(stringifyExact).join(",")}]`;
  const fields: string[] = [];
  for (const [name, field] of Object.entries(value)) {
    if (field !== undefined) fields.push(`${quote(name)}:${stringifyExact(field)}`);
  }
  return `{${fields.join(",")}}`;
}

/** Throws `JsonSyntaxError`. Where a name is repeated, its last value wins, as in Go. */
export function parseExact(text: string): JsonValue {
  const bytes = encodeUtf8(text);
  try {
    const scanner = new JsonScanner(bytes);
    const value = readValue(scanner, bytes, scanner.next(), depthMax);
    if (!bytes.subarray(scanner.end).every((byte) => whiteSpace.includes(byte)))
      throw new JsonSyntaxError(`unexpected text after position ${scanner.end}`);
    return value;
  } catch (error) {
    throw isJsonError(error) ? new JsonSyntaxError(error.message, { cause: error }) : error;
  }
}

export function isObject(value: JsonValue | undefined): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isArray(value: JsonValue): value is readonly JsonValue[] {
  return Array.isArray(value);
}

/** `JSON.stringify`, and beyond it the characters Go escapes because JSON is often put inside HTML and scripts. */
function quote(text: string): string {
  return JSON.stringify(text).replace(/[<>&\u2028\u2029]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}

/** Reads the value that begins with `token`, the last one that the scanner has returned. */
function readValue(scanner: JsonScanner, bytes: Uint8Array, token: JsonToken, depthLeft: number): JsonValue {
  if (token === "end") throw new JsonSyntaxError("unexpected EOF");
  if (token === "null") return null;
  if (token === "true" || token === "false") return token === "true";
  if (token === "number") return numberOf(wellFormed(decodeUtf8(bytes, scanner.start, scanner.end)));
  if (token === "string") return wellFormed(scanner.text());
  if (depthLeft < 1) throw new JsonSyntaxError("exceeded max depth");
  if (token === "[") {
    const items: JsonValue[] = [];
    for (let next = scanner.next(); next !== "]"; next = scanner.next())
      items.push(readValue(scanner, bytes, next, depthLeft - 1));
    return items;
  }
  // Without a prototype a field named __proto__ is a field like any other.
  const object: Record<string, JsonValue> = Object.create(null);
  while (scanner.next() === "key") {
    const name = wellFormed(scanner.text());
    object[name] = readValue(scanner, bytes, scanner.next(), depthLeft - 1);
  }
  return object;
}

function numberOf(literal: string): number | bigint {
  if (/[.eE]/.test(literal)) return Number(literal);
  if (literal.length > integerDigitsMax) throw new JsonSyntaxError(`number of ${literal.length} digits`);
  return BigInt(literal);
}

function wellFormed(text: string | undefined): string {
  assert(text !== undefined, "a token of an encoded string is UTF-8");
  return text;
}
