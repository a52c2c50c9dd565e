/**
 * A tree of JSON values that keeps what `JSON.parse` loses: the digits of numbers beyond 2^53, where each value stands, and
 * keys that come twice. Bounded in depth; time and memory are linear in the text.
 *
 * `JsonScanner` checks the syntax and words the errors. The gateway builds no tree, and reads with `JsonReader`.
 */

import { JsonError, JsonScanner, type JsonToken } from "./json-scanner.js";
import { encodeUtf8 } from "./utf8.js";

/** Containers within containers. Every message etcd has fits many times over. */
export const jsonDepthMax = 32;

/** A value and its place: `start` is the position of its first character. */
export type JsonValue =
  | { readonly kind: "null"; readonly start: number }
  | { readonly kind: "boolean"; readonly start: number; readonly value: boolean }
  /** `text` is the literal as it stands. */
  | { readonly kind: "number"; readonly start: number; readonly text: string }
  | { readonly kind: "string"; readonly start: number; readonly end: number; readonly value: string }
  | { readonly kind: "array"; readonly start: number; readonly items: readonly JsonValue[] }
  | { readonly kind: "object"; readonly start: number; readonly members: readonly JsonMember[] };

export interface JsonMember {
  readonly key: string;
  /** Position of the key's first quote. */
  readonly start: number;
  readonly value: JsonValue;
}

/**
 * Parses the first value of a text; undefined when there is only white space. What follows the value is ignored.
 *
 * @deprecated Use `JsonReader` for messages.
 */
export function parseJson(text: string, depthMax: number = jsonDepthMax): JsonValue | undefined {
  return parseFirstValue(text, depthMax)?.value;
}

/** The first value of a text and the position behind it; undefined when there is only white space. Throws `JsonError`. */
export function parseFirstValue(
  text: string,
  depthMax: number,
): { readonly value: JsonValue; readonly end: number } | undefined {
  const tokens = new Tokens(text);
  const first = tokens.next();
  return first === "end" ? undefined : { value: readValue(tokens, first, depthMax), end: tokens.end };
}

function readValue(tokens: Tokens, token: JsonToken, depthLeft: number): JsonValue {
  const { start, end } = tokens;
  if (token === "null") return { kind: "null", start };
  if (token === "true" || token === "false") return { kind: "boolean", start, value: token === "true" };
  if (token === "number") return { kind: "number", start, text: tokens.literal() };
  if (token === "string") return { kind: "string", start, end, value: tokens.string() };
  if (depthLeft < 1) throw new JsonError("exceeded max depth");
  if (token === "[") {
    const items: JsonValue[] = [];
    for (let next = tokens.next(); next !== "]"; next = tokens.next())
      items.push(readValue(tokens, next, depthLeft - 1));
    return { kind: "array", start, items };
  }
  const members: JsonMember[] = [];
  while (tokens.next() === "key") {
    members.push({ key: tokens.string(), start: tokens.start, value: readValue(tokens, tokens.next(), depthLeft - 1) });
  }
  return { kind: "object", start, members };
}

/** The scanner's tokens, with positions in the text instead of its UTF-8. */
class Tokens {
  readonly #text: string;
  readonly #bytes: Uint8Array;
  readonly #scanner: JsonScanner;
  /** The byte that `end` stands for. */
  #offset = 0;
  start = 0;
  end = 0;

  constructor(text: string) {
    this.#text = text;
    this.#bytes = encodeUtf8(text);
    this.#scanner = new JsonScanner(this.#bytes);
  }

  next(): JsonToken {
    const token = this.#scanner.next();
    // Only ASCII stands between tokens.
    this.start = this.end + this.#scanner.start - this.#offset;
    for (; this.#offset < this.#scanner.end; this.#offset++) {
      const byte = this.#bytes[this.#offset] as number;
      // A character of four bytes is a surrogate pair, and a continuation byte begins no character.
      this.end += byte >= 0xf0 ? 2 : (byte & 0xc0) === 0x80 ? 0 : 1;
    }
    return token;
  }

  literal(): string {
    return this.#text.slice(this.start, this.end);
  }

  string(): string {
    return this.#scanner.isEscaped
      ? (JSON.parse(this.literal()) as string)
      : this.#text.slice(this.start + 1, this.end - 1);
  }
}
