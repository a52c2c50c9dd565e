/**
 * JSON in which integers keep all their digits: member and cluster ids are 64-bit numbers written as bare digits, which
 * `JSON.parse` would round. Strings are written as Go's encoder writes them, so that rows of the database are the bytes
 * a Go member would have stored.
 *
 * The reader accepts RFC 8259 with a bounded depth; an integer becomes a bigint, any other number a number.
 */

import { isJsonError } from "@etcd-ts/api";
import { type JsonValue as JsonTree, parseFirstValue } from "@etcd-ts/api/json";

export type JsonValue = null | boolean | number | bigint | string | readonly JsonValue[] | JsonObject;
export interface JsonObject {
  readonly [name: string]: JsonValue | undefined;
}

/** What the reader met that is not JSON. */
export class JsonSyntaxError extends Error {
  override readonly name = "JsonSyntaxError";
}

const depthMax = 32;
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
  try {
    const first = parseFirstValue(text, depthMax);
    if (first === undefined) throw new JsonSyntaxError("unexpected EOF");
    if (/[^ \t\n\r]/.test(text.slice(first.end)))
      throw new JsonSyntaxError(`unexpected text after position ${first.end}`);
    return plainValue(first.value);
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

function plainValue(tree: JsonTree): JsonValue {
  switch (tree.kind) {
    case "null":
      return null;
    case "boolean":
    case "string":
      return tree.value;
    case "number":
      if (/[.eE]/.test(tree.text)) return Number(tree.text);
      if (tree.text.length > integerDigitsMax) throw new JsonSyntaxError(`number of ${tree.text.length} digits`);
      return BigInt(tree.text);
    case "array":
      return tree.items.map(plainValue);
    case "object": {
      // Without a prototype a field named __proto__ is a field like any other.
      const object: Record<string, JsonValue> = Object.create(null);
      for (const { key, value } of tree.members) object[key] = plainValue(value);
      return object;
    }
  }
}
