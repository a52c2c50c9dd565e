/**
 * Protobuf's JSON, reading side: makes the bytes of a message from its JSON in one pass, without anything in between,
 * and some at a time.
 *
 * Names are those of the .proto files or lowerCamel ones. Numbers may be strings and the other way round, enums numbers
 * or names, base64 url-safe; unknown fields and enum names are ignored, null is absent. What is not JSON is told before
 * what is not the message's.
 *
 * Source: protobuf.dev/programming-guides/json; error texts of google.golang.org/protobuf/encoding/protojson.
 */

import { assert } from "./assert.js";
import { decodeBase64 } from "./base64.js";
import type { FieldDescriptor } from "./descriptor.js";
import { enumDescriptors, messageDescriptors } from "./gen/descriptors.js";
import { JsonError, JsonScanner, type JsonToken } from "./json-scanner.js";
import { NestedWriter } from "./nested-writer.js";
import { decodeUtf8, encodeUtf8 } from "./utf8.js";
import { sizeBigInt, sizeLengthPrefixed, sizeVarint32, writeBigInt, writeBytes, writeVarint32 } from "./wire-writer.js";

/** Text read in one step: less than a millisecond of work, but for one long string. */
const stepBytes = 16 * 1024;

/** A message that has been begun and not ended. */
interface Level {
  readonly typeName: string;
  readonly fields: ReadonlyMap<string, Field>;
  /** For the writer; undefined for the outermost message. */
  readonly place: number | undefined;
  /** Fields named, and fields that have got a value: a bit for each. */
  seen: number;
  filled: number;
  /** The field whose list is being read. */
  list: Field | undefined;
}

export class JsonReader {
  readonly #text: Uint8Array;
  readonly #typeName: string;
  readonly #scanner: JsonScanner;
  readonly #writer: NestedWriter;
  readonly #levels: Level[] = [];
  /** The name read last and where it stands; the field it is of, unless that is unknown. */
  #key = "";
  #keyStart = 0;
  #field: Field | undefined;
  /** Open containers within a value that nobody wants. */
  #skipped = 0;
  /** What is wrong with the message; told once the text has turned out to be JSON. */
  #fault: JsonError | undefined;

  /** The text must not change until it has been read. An empty one is an empty message. */
  constructor(typeName: string, text: Uint8Array) {
    this.#text = text;
    this.#typeName = typeName;
    this.#scanner = new JsonScanner(text);
    this.#writer = new NestedWriter(text.length);
  }

  /** Encoded size of what has been read. */
  get sizeBytes(): number {
    return this.#writer.sizeBytes;
  }

  /** Reads on. True when all has been read. Throws JsonError, whose message may be shown to the sender. */
  step(): boolean {
    const scanner = this.#scanner;
    for (const from = scanner.end; scanner.end - from < stepBytes;) {
      const token = scanner.next();
      if (token === "end") {
        if (this.#fault !== undefined) throw this.#fault;
        return true;
      }
      this.#fault ??= this.#read(token);
    }
    return false;
  }

  /** The encoded message, once all has been read. */
  message(): Uint8Array {
    return this.#writer.finish();
  }

  /** Returns what is wrong. */
  #read(token: JsonToken): JsonError | undefined {
    const scanner = this.#scanner;
    if ((token === "key" || token === "string") && !scanner.isAscii && scanner.text() === undefined) {
      return this.#syntaxError("invalid UTF-8 in string");
    }
    if (this.#skipped > 0) {
      if (isOpening(token)) this.#skipped++;
      else if (token === "}" || token === "]") this.#skipped--;
      return undefined;
    }
    const level = this.#levels.at(-1);
    if (level === undefined) {
      if (token !== "{") return this.#unexpectedToken();
      this.#begin(this.#typeName, undefined);
      return undefined;
    }
    switch (token) {
      case "key":
        return this.#readKey(level);
      case "}":
        if (level.place !== undefined) this.#writer.endMessage(level.place);
        this.#levels.pop();
        return undefined;
      case "]":
        level.list = undefined;
        return undefined;
      default:
        return this.#readValue(level, token);
    }
  }

  #begin(typeName: string, place: number | undefined): void {
    this.#levels.push({ typeName, fields: fieldsOf(typeName), place, seen: 0, filled: 0, list: undefined });
  }

  #readKey(level: Level): JsonError | undefined {
    const { start, end } = this.#scanner;
    this.#field = undefined;
    if (end - start > keyBytesMax) return undefined;
    this.#key = this.#scanner.text() ?? "";
    this.#keyStart = start;
    const field = level.fields.get(this.#key);
    if (field === undefined) return undefined;
    if (level.seen & field.bit) return this.#error(start, `duplicate field ${JSON.stringify(this.#key)}`);
    level.seen |= field.bit;
    this.#field = field;
    return undefined;
  }

  #readValue(level: Level, token: JsonToken): JsonError | undefined {
    const field = level.list ?? this.#field;
    if (field === undefined) {
      if (isOpening(token)) this.#skipped = 1;
      return undefined;
    }
    if (level.list === undefined) {
      if (token === "null") return undefined;
      if (level.filled & field.siblings) {
        const oneof = `${level.typeName}.${snakeCase(field.oneof ?? "")}`;
        return this.#error(this.#keyStart, `error parsing ${JSON.stringify(this.#key)}, oneof ${oneof} is already set`);
      }
      level.filled |= field.bit;
      if (field.repeated) {
        if (token !== "[") return this.#unexpectedToken();
        level.list = field;
        return undefined;
      }
    }
    if (field.kind === "message") {
      if (token !== "{") return this.#unexpectedToken();
      this.#writeTag(field);
      this.#begin(field.type ?? "", this.#writer.beginMessage());
      return undefined;
    }
    if (this.#writeScalar(field, token)) return undefined;
    const what = `invalid value for ${field.kind} field ${field.jsonName}: ${this.#raw()}`;
    return this.#error(this.#scanner.start, what);
  }

  /** False when the value is not one of the field's type. */
  #writeScalar(field: Field, token: JsonToken): boolean {
    switch (field.kind) {
      case "bool":
        if (token === "true") this.#writeInteger(field, 1);
        else if (token === "false") this.#writeInteger(field, 0);
        else return false;
        return true;
      case "string":
      case "bytes": {
        const bytes =
          token !== "string" ? undefined : field.kind === "string" ? this.#stringBytes() : this.#base64Bytes();
        if (bytes === undefined) return false;
        if (bytes.length === 0 && !field.shownEmpty) return true;
        this.#writeTag(field);
        const size = sizeLengthPrefixed(bytes.length);
        this.#writer.append(size, (target, offset) => writeBytes(target, offset, bytes));
        return true;
      }
      default: {
        if (token === "string" && field.kind === "enum") {
          const number = enumNumber(field.type, this.#scanner.text() ?? "");
          if (number !== undefined) this.#writeInteger(field, number);
          return true;
        }
        const value = token === "string" || token === "number" ? this.#integer(field, token) : undefined;
        if (value !== undefined) this.#writeInteger(field, value);
        return value !== undefined;
      }
    }
  }

  /** The UTF-8 of a string; undefined for text that has none. */
  #stringBytes(): Uint8Array | undefined {
    const { start, end, isEscaped } = this.#scanner;
    if (!isEscaped) return this.#text.subarray(start + 1, end - 1);
    const text = this.#scanner.text() ?? "";
    return loneSurrogate.test(text) ? undefined : encodeUtf8(text);
  }

  #base64Bytes(): Uint8Array | undefined {
    const { start, end, isEscaped } = this.#scanner;
    if (!isEscaped) return decodeBase64(this.#text, start + 1, end - 1);
    const text = encodeUtf8(this.#scanner.text() ?? "");
    return decodeBase64(text, 0, text.length);
  }

  #integer(field: Field, token: "string" | "number"): number | bigint | undefined {
    const { start, end } = this.#scanner;
    const small = token === "number" ? readDigits(this.#text, start, end) : readDigits(this.#text, start + 1, end - 1);
    if (small !== undefined) return small;
    // No integer is as long.
    if (end - start > integerBytesMax) return undefined;
    const text = token === "string" ? this.#scanner.text() : decodeUtf8(this.#text, start, end);
    return readInteger(text ?? "", field.min, field.max);
  }

  #writeTag({ tag }: Field): void {
    this.#writer.append(sizeVarint32(tag), (target, offset) => writeVarint32(target, offset, tag));
  }

  #writeInteger(field: Field, value: number | bigint): void {
    if (Number(value) === 0 && !field.shownEmpty) return;
    this.#writeTag(field);
    if (typeof value === "number" && value >= 0) {
      this.#writer.append(sizeVarint32(value), (target, offset) => writeVarint32(target, offset, value));
    } else {
      const exact = BigInt(value);
      this.#writer.append(sizeBigInt(exact), (target, offset) => writeBigInt(target, offset, exact));
    }
  }

  #error(position: number, what: string): JsonError {
    return new JsonError(`proto: (line ${this.#place(position)}): ${what}`);
  }

  #syntaxError(what: string): JsonError {
    return new JsonError(`proto: syntax error (line ${this.#place(this.#scanner.start)}): ${what}`);
  }

  #unexpectedToken(): JsonError {
    return this.#syntaxError(`unexpected token ${this.#raw()}`);
  }

  /** Line and column, both from 1. */
  #place(position: number): string {
    let line = 1;
    let column = 1;
    for (let at = 0; at < position; at++) {
      const byte = this.#text[at] as number;
      if (byte === 0x0a) {
        line++;
        column = 1;
      } else if ((byte & 0xc0) !== 0x80) column++;
    }
    return `${line}:${column}`;
  }

  /** The last token as it stands, but not at any length. */
  #raw(): string {
    const { start, end } = this.#scanner;
    let to = Math.min(end, start + rawBytesMax);
    // Not in the middle of a character.
    while (to < end && ((this.#text[to] as number) & 0xc0) === 0x80) to--;
    return decodeUtf8(this.#text, start, to) ?? "";
  }
}

/** Longer than any field's name with every character escaped. */
const keyBytesMax = 256;
const integerBytesMax = 1024;
const rawBytesMax = 1024;
const loneSurrogate = /[\ud800-\udbff](?![\udc00-\udfff])|(?<![\ud800-\udbff])[\udc00-\udfff]/;

interface Field extends FieldDescriptor {
  readonly tag: number;
  /** Its own among the message's fields, and those of the others of its oneof. */
  readonly bit: number;
  readonly siblings: number;
  /** Whether zero, or nothing, is written. */
  readonly shownEmpty: boolean;
  readonly min: bigint;
  readonly max: bigint;
}

/** By message type, then by either name. */
const fieldMaps: Map<string, ReadonlyMap<string, Field>> = new Map();

function fieldsOf(typeName: string): ReadonlyMap<string, Field> {
  const known = fieldMaps.get(typeName);
  if (known !== undefined) return known;
  const descriptor = messageDescriptors[typeName];
  assert(
    descriptor !== undefined && descriptor.length <= 32,
    "the message is known, and a number has a bit for each field",
  );
  const fields = new Map<string, Field>();
  for (const [index, field] of descriptor.entries()) {
    const isLong = field.kind === "message" || field.kind === "bytes" || field.kind === "string";
    const siblings = descriptor.map((other, at) =>
      field.oneof !== undefined && other.oneof === field.oneof ? 1 << at : 0,
    );
    const entry = {
      ...field,
      ...integerRange(field),
      tag: (field.number << 3) | (isLong ? 2 : 0),
      bit: 1 << index,
      siblings: siblings.reduce((mask, bit) => mask | bit, 0),
      shownEmpty: field.repeated === true || field.presence === true,
    };
    fields.set(field.name, entry).set(field.jsonName, entry);
  }
  fieldMaps.set(typeName, fields);
  return fields;
}

/** What decoders take: they refuse numbers that count something of ours beyond 2^53 − 1. */
function integerRange({ kind, exact }: FieldDescriptor): { readonly min: bigint; readonly max: bigint } {
  switch (kind) {
    case "uint32":
      return { min: 0n, max: 2n ** 32n - 1n };
    case "enum":
      return { min: -(2n ** 31n), max: 2n ** 31n - 1n };
    case "uint64":
      return { min: 0n, max: exact === true ? 2n ** 64n - 1n : 2n ** 53n - 1n };
    default:
      return { min: -(2n ** 63n), max: 2n ** 63n - 1n };
  }
}

function isOpening(token: JsonToken): boolean {
  return token === "{" || token === "[";
}

function enumNumber(type: string | undefined, name: string): number | undefined {
  const numbers = enumDescriptors[type ?? ""] ?? {};
  return Object.hasOwn(numbers, name) ? numbers[name] : undefined;
}

function snakeCase(property: string): string {
  return property.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

/** Most numbers have a few digits and nothing else. Undefined for all others. */
function readDigits(text: Uint8Array, from: number, to: number): number | undefined {
  if (to === from || to - from > 9 || (text[from] === 0x30 && to - from > 1)) return undefined;
  let value = 0;
  for (let at = from; at < to; at++) {
    const digit = (text[at] as number) - 0x30;
    if (digit < 0 || digit > 9) return undefined;
    value = value * 10 + digit;
  }
  return value;
}

/** 2^64 has 20 digits. */
const integerDigitsMax = 20;

/** An integer within [min, max]; `1e2` and `1.0` are integers, too. */
function readInteger(text: string, min: bigint, max: bigint): bigint | undefined {
  const parts = /^(-?)(0|[1-9][0-9]*)(?:\.([0-9]+))?(?:[eE]([+-]?[0-9]+))?$/.exec(text);
  if (parts === null) return undefined;
  const [, sign, whole = "", fraction = "", exponent = "0"] = parts;
  const digits = (whole + fraction).replace(/^0+/, "");
  if (digits === "") return 0n;
  // How many of the digits stand before the point once the exponent is applied.
  const length = digits.length - fraction.length + Number(exponent);
  if (length <= 0 || length > integerDigitsMax || /[^0]/.test(digits.slice(length))) return undefined;
  const magnitude = BigInt(digits.slice(0, length).padEnd(length, "0"));
  const integer = sign === "-" ? -magnitude : magnitude;
  return integer < min || integer > max ? undefined : integer;
}
