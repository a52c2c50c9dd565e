/**
 * The protobuf JSON of an encoded message, made from its bytes without decoding it, as much at a time as there is room
 * for: a response of any size costs a few levels of state and leaves at the pace its reader takes it.
 *
 * The text is that of `toJson(codec, codec.decode(bytes))`. The bytes must be an encoder's: fields in ascending order,
 * which is that of the .proto files, singular ones at most once.
 */

import { assert } from "./assert.js";
import { type Base64Writer, writeBase64 } from "./base64.js";
import { bytesFromLatin1, writeLatin1 } from "./bytes.js";
import type { FieldDescriptor } from "./descriptor.js";
import { enumDescriptors, messageDescriptors } from "./gen/descriptors.js";
import { PieceReader } from "./piece-reader.js";

/** Room needed for one step: a field's name with brackets, and a number or an enum's name. */
export const jsonStepBytes = 96;

/** A message that has been begun and not ended. */
interface Level {
  readonly fields: readonly (FieldText | undefined)[];
  /** Position after the message. */
  readonly end: number;
  /** The field written last. */
  last: FieldText | undefined;
}

type LongValue = "none" | "bytes" | "string" | "numbers";

export class JsonStream {
  readonly #reader: PieceReader;
  readonly #writeBase64: Base64Writer;
  readonly #levels: Level[] = [];
  /** What is being written when no step of a level is. */
  #longValue: LongValue = "none";
  /** Position after the long value. */
  #longEnd = 0;
  #begun = false;

  /**
   * The pieces, laid end to end, are the message. They must not change until the stream has ended. `writer` may be a
   * quicker one than what the language alone allows.
   */
  constructor(typeName: string, pieces: readonly Uint8Array[], writer: Base64Writer = writeBase64) {
    this.#reader = new PieceReader(pieces);
    this.#writeBase64 = writer;
    const size = pieces.reduce((sum, piece) => sum + piece.length, 0);
    this.#levels.push({ fields: fieldsOf(typeName), end: size, last: undefined });
  }

  get ended(): boolean {
    return this.#levels.length === 0;
  }

  /** Writes text into target[offset, …) until less than `jsonStepBytes` are free or all is written; returns its end. */
  fill(target: Uint8Array, offset: number): number {
    let at = offset;
    if (!this.#begun && target.length - at >= jsonStepBytes) {
      this.#begun = true;
      target[at++] = openBrace;
    }
    while (!this.ended && target.length - at >= jsonStepBytes) {
      if (this.#longValue === "bytes") at = this.#writeBytes(target, at);
      else if (this.#longValue === "string") at = this.#writeString(target, at);
      else if (this.#longValue === "numbers") at = this.#writeListedNumber(target, at);
      else at = this.#writeField(target, at);
    }
    return at;
  }

  #writeField(target: Uint8Array, offset: number): number {
    const level = this.#levels.at(-1) as Level;
    const reader = this.#reader;
    if (reader.position === level.end) return this.#endLevel(level, target, offset);
    const tag = reader.varint() as number;
    const field = level.fields[tag >>> 3];
    assert(field !== undefined && (tag & 7) === field.wireType, "a response has fields of its type only");
    const value = reader.varint();
    if (value === 0 && !field.shownEmpty) return offset;
    const at = writeName(level, field, target, offset);
    return field.wireType === lengthPrefixed
      ? this.#begin(field, reader.position + (value as number), target, at)
      : writeNumber(field, value, target, at);
  }

  #endLevel(level: Level, target: Uint8Array, offset: number): number {
    let at = offset;
    if (level.last?.repeated) target[at++] = closeBracket;
    target[at++] = closeBrace;
    this.#levels.pop();
    return at;
  }

  #begin({ kind, type }: FieldText, end: number, target: Uint8Array, offset: number): number {
    if (kind === "message") {
      this.#levels.push({ fields: fieldsOf(type), end, last: undefined });
      target[offset] = openBrace;
      return offset + 1;
    }
    this.#longValue = kind === "string" || kind === "bytes" ? kind : "numbers";
    this.#longEnd = end;
    if (this.#longValue === "numbers") return offset;
    target[offset] = quote;
    return offset + 1;
  }

  /** An encoder packs a list of numbers into one value, and leaves an empty list out. */
  #writeListedNumber(target: Uint8Array, offset: number): number {
    const field = this.#levels.at(-1)?.last as FieldText;
    let at = writeNumber(field, this.#reader.varint(), target, offset);
    if (this.#reader.position === this.#longEnd) this.#longValue = "none";
    else target[at++] = comma;
    return at;
  }

  #endValue(target: Uint8Array, offset: number): number {
    this.#longValue = "none";
    target[offset] = quote;
    return offset + 1;
  }

  #writeBytes(target: Uint8Array, offset: number): number {
    const reader = this.#reader;
    const left = this.#longEnd - reader.position;
    if (left === 0) return this.#endValue(target, offset);
    const here = Math.min(left, reader.piece.length - reader.at);
    // Whole groups of three, or the end of the value; the end of the array may come in the middle of a group.
    const room = Math.floor((target.length - offset) / 4) * 3;
    const count = here === left && left <= room ? left : Math.min(room, here - (here % 3));
    if (count === 0) return this.#writeSplitGroup(Math.min(3, left), target, offset);
    const at = this.#writeBase64(reader.piece, reader.at, reader.at + count, target, offset);
    reader.skip(count);
    return at;
  }

  #writeSplitGroup(count: number, target: Uint8Array, offset: number): number {
    const group = new Uint8Array(count);
    for (let index = 0; index < count; index++) group[index] = this.#reader.byte();
    return writeBase64(group, 0, count, target, offset);
  }

  /** UTF-8 stays as it is, but for what JSON has escapes for. */
  #writeString(target: Uint8Array, offset: number): number {
    const reader = this.#reader;
    let at = offset;
    while (target.length - at >= jsonStepBytes) {
      if (reader.position === this.#longEnd) return this.#endValue(target, at);
      const byte = reader.byte();
      if (byte < 0x20 || byte === quote || byte === backslash) {
        at = writeLatin1(target, at, JSON.stringify(String.fromCharCode(byte)).slice(1, -1));
      } else target[at++] = byte;
    }
    return at;
  }
}

/** What is written of a field, and how. */
interface FieldText extends Pick<FieldDescriptor, "number" | "kind"> {
  /** The name in quotes, the colon, and the bracket of a list. */
  readonly name: Uint8Array;
  readonly repeated: boolean;
  /** Whether a value of zero, or without bytes, is told from none. */
  readonly shownEmpty: boolean;
  readonly wireType: number;
  readonly type: string;
}

const lengthPrefixed = 2;

/** By field number, for each message type that has been written. */
const fieldLists: Map<string, readonly (FieldText | undefined)[]> = new Map();

function fieldsOf(typeName: string): readonly (FieldText | undefined)[] {
  const known = fieldLists.get(typeName);
  if (known !== undefined) return known;
  const descriptor = messageDescriptors[typeName];
  assert(descriptor !== undefined, "the message has a descriptor");
  const fields: (FieldText | undefined)[] = [];
  for (const { name, number, kind, repeated = false, presence = false, type = "" } of descriptor) {
    const isLong = repeated || kind === "message" || kind === "bytes" || kind === "string";
    fields[number] = {
      name: bytesFromLatin1(`"${name}":${repeated ? "[" : ""}`),
      number,
      kind,
      repeated,
      shownEmpty: repeated || presence || kind === "message",
      wireType: isLong ? lengthPrefixed : 0,
      type,
    };
  }
  fieldLists.set(typeName, fields);
  return fields;
}

/** What stands between the value before, if any, and this one. */
function writeName(level: Level, field: FieldText, target: Uint8Array, offset: number): number {
  const { last } = level;
  let at = offset;
  if (last === field && field.repeated) {
    target[at] = comma;
    return at + 1;
  }
  assert(last === undefined || last.number < field.number, "the fields of a response are in order");
  if (last?.repeated) target[at++] = closeBracket;
  if (last !== undefined) target[at++] = comma;
  level.last = field;
  target.set(field.name, at);
  return at + field.name.length;
}

function writeNumber({ kind, type }: FieldText, value: number | bigint, target: Uint8Array, offset: number): number {
  switch (kind) {
    case "bool":
      return writeLatin1(target, offset, value === 0 ? "false" : "true");
    case "enum": {
      const number = Number(BigInt.asIntN(32, BigInt(value)));
      const name = enumNames(type).get(number);
      return writeLatin1(target, offset, name === undefined ? String(number) : `"${name}"`);
    }
    case "uint32":
      return writeDigits(value, target, offset);
    default: {
      target[offset] = quote;
      const signed = typeof value === "bigint" && kind === "int64" ? BigInt.asIntN(64, value) : value;
      const at = writeDigits(signed, target, offset + 1);
      target[at] = quote;
      return at + 1;
    }
  }
}

/** In decimal. Small numbers, which most are, without a string in between. */
function writeDigits(value: number | bigint, target: Uint8Array, offset: number): number {
  if (typeof value === "bigint" || value > 0x7fff_ffff) return writeLatin1(target, offset, String(value));
  let end = offset + 1;
  for (let rest = value; rest >= 10; rest = (rest / 10) | 0) end++;
  let rest = value;
  for (let at = end - 1; at >= offset; at--) {
    target[at] = zero + (rest % 10);
    rest = (rest / 10) | 0;
  }
  return end;
}

const enumTexts: Map<string, ReadonlyMap<number, string>> = new Map();

function enumNames(type: string): ReadonlyMap<number, string> {
  const known = enumTexts.get(type);
  if (known !== undefined) return known;
  const names = new Map(Object.entries(enumDescriptors[type] ?? {}).map(([name, number]) => [number, name]));
  enumTexts.set(type, names);
  return names;
}

const zero = 0x30;
const quote = 0x22;
const backslash = 0x5c;
const comma = 0x2c;
const openBrace = 0x7b;
const closeBrace = 0x7d;
const closeBracket = 0x5d;
