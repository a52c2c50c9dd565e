/** Numbers, durations and quoted text as Go's standard library reads and writes them. */

import { durationError, parseDuration } from "./go-values.js";

export { formatDuration } from "./go-values.js";

/** 0: as the text's beginning says, `0x`, `0o`, `0b` or `0`, with `_` between digits. */
type Base = 0 | 10 | 16;

/** Source: Go strconv.ParseInt; the error texts are shown to users. Throws SyntaxError. */
export function parseInt64(text: string, base: Base = 10): bigint {
  const value = parseInteger("ParseInt", text, base, /^([+-]?)(.+)$/);
  if (value < -(2n ** 63n) || value >= 2n ** 63n) throw outOfRange("ParseInt", text);
  return value;
}

/** Source: Go strconv.ParseUint. Throws SyntaxError. */
export function parseUint64(text: string, base: Base = 10): bigint {
  const value = parseInteger("ParseUint", text, base, /^()(.+)$/);
  if (value >= 2n ** 64n) throw outOfRange("ParseUint", text);
  return value;
}

const digitForms: Readonly<Record<Base, RegExp>> = {
  0: /^(0x(_?[0-9a-f])+|0b(_?[01])+|0o?(_?[0-7])+|0|[1-9](_?[0-9])*)$/i,
  10: /^[0-9]+$/,
  16: /^[0-9a-f]+$/i,
};

function parseInteger(name: string, text: string, base: Base, form: RegExp): bigint {
  const [, sign, digits] = form.exec(text) ?? [];
  if (digits === undefined || !digitForms[base].test(digits)) {
    throw new SyntaxError(`strconv.${name}: parsing ${quote(text)}: invalid syntax`);
  }
  const written = digits.replaceAll("_", "").replace(/^0(?=[0-7])/, "0o");
  const value = BigInt(base === 0 ? written : base === 10 ? digits : `0x${digits}`);
  return sign === "-" ? -value : value;
}

function outOfRange(name: string, text: string): SyntaxError {
  return new SyntaxError(`strconv.${name}: parsing ${quote(text)}: value out of range`);
}

/** Source: Go strconv.ParseBool. Throws SyntaxError. */
export function parseBool(text: string): boolean {
  if (/^(1|t|T|true|TRUE|True)$/.test(text)) return true;
  if (/^(0|f|F|false|FALSE|False)$/.test(text)) return false;
  throw new SyntaxError(`strconv.ParseBool: parsing ${quote(text)}: invalid syntax`);
}

/** Milliseconds of a duration such as `1m30s`. Throws SyntaxError. */
export function parseDurationMs(text: string): number {
  const ms = parseDuration(text);
  if (ms === undefined) throw new SyntaxError(durationError(text));
  return ms;
}

const escapes: Readonly<Record<string, string>> = {
  "\x07": "\\a",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
  "\\": "\\\\",
  '"': '\\"',
};

const escaped: ReadonlyMap<string, string> = new Map(
  Object.entries(escapes).map(([meant, written]) => [written, meant]),
);

/**
 * The text of a Go string literal in double quotes. An escaped byte above 0x7f becomes a lone surrogate, as in PEP 383, which
 * `unquotedBytes` turns into that byte. Source: Go strconv.Unquote. Throws SyntaxError.
 */
export function unquote(literal: string): string {
  return literal.slice(1, -1).replace(escapeForm, (written) => {
    const meant = written.length > 2 ? numberedCharacter(written) : escaped.get(written);
    if (meant === undefined) throw new SyntaxError("invalid syntax");
    return meant;
  });
}

function numberedCharacter(written: string): string | undefined {
  const kind = written.charAt(1);
  const code = kind <= "7" ? Number.parseInt(written.slice(1), 8) : Number.parseInt(written.slice(2), 16);
  if (kind !== "u" && kind !== "U") return String.fromCharCode(code < 0x80 ? code : byteSurrogates + code);
  return code > 0x10_ffff || (code >= 0xd800 && code < 0xe000) ? undefined : String.fromCodePoint(code);
}

const byteSurrogates = 0xdc00;

/** A text as UTF-8, with the bytes that `unquote` has put into it. */
export function unquotedBytes(text: string): Uint8Array {
  const parts = text.split(/([\udc80-\udcff]+)/u);
  // Not a Buffer, whose `slice` would share its bytes.
  return new Uint8Array(Buffer.concat(parts.map((part, at) => Buffer.from(part, at % 2 === 0 ? "utf8" : "latin1"))));
}

/** Without groups, for which `replace` would keep an array for each match. */
const escapeForm = /\\(?:x[\da-fA-F]{2}|u[\da-fA-F]{4}|U[\da-fA-F]{8}|[0-3][0-7]{2}|[\s\S])/g;

/** The most that `writeQuoted` and `writeHexEscaped` need for a byte. */
export const escapedBytesPerByte = 4;

/** Text or bytes as a Go string literal. */
export function quote(text: string | Uint8Array): string {
  return textWrittenBy(writeQuoted, typeof text === "string" ? Buffer.from(text) : text);
}

/** `\xNN` for every byte: what `--hex` prints. */
export function hexEscaped(bytes: Uint8Array): string {
  return textWrittenBy(writeHexEscaped, bytes);
}

function textWrittenBy(write: typeof writeQuoted, bytes: Uint8Array): string {
  const target = Buffer.allocUnsafe(escapedBytesPerByte * bytes.length + 2);
  return target.toString("utf8", 0, write(bytes, new DataView(target.buffer, target.byteOffset, target.length), 0));
}

/** Writes `hexEscaped(bytes)` at `offset`; returns the offset after it. */
export function writeHexEscaped(bytes: Uint8Array, target: DataView, offset: number): number {
  const { hexForms } = byteForms();
  for (let i = 0; i < bytes.length; i++) target.setInt32(offset + 4 * i, hexForms[bytes[i] as number] as number, true);
  return offset + 4 * bytes.length;
}

/**
 * Writes `quote(bytes)` at `offset`; returns the offset after it. It needs `escapedBytesPerByte` for each byte and two
 * more, even where it writes less. Source: Go strconv.Quote.
 */
export function writeQuoted(bytes: Uint8Array, target: DataView, offset: number): number {
  const { quotedForms, quotedLengths } = byteForms();
  let at = offset;
  target.setUint8(at++, quotationMark);
  for (let i = 0; i < bytes.length;) {
    const byte = bytes[i] as number;
    const length = byte < 0xc2 ? 0 : sequenceLength(bytes, i);
    if (length === 0) {
      target.setInt32(at, quotedForms[byte] as number, true);
      at += quotedLengths[byte] as number;
      i++;
    } else {
      at = writeSequence(bytes, i, length, target, at);
      i += length;
    }
  }
  target.setUint8(at, quotationMark);
  return at + 1;
}

const quotationMark = 0x22;

/** By byte, the up to four characters that stand for it, as a little-endian number. */
interface ByteForms {
  readonly hexForms: Int32Array;
  /** For ASCII, and for a byte that is no part of a UTF-8 sequence. */
  readonly quotedForms: Int32Array;
  readonly quotedLengths: Uint8Array;
}

let knownForms: ByteForms | undefined;

function byteForms(): ByteForms {
  knownForms ??= makeByteForms();
  return knownForms;
}

function makeByteForms(): ByteForms {
  const hex = Array.from({ length: 256 }, (_, byte) => `\\x${byte.toString(16).padStart(2, "0")}`);
  const quoted = hex.map((form, byte) => {
    const character = String.fromCharCode(byte);
    return escapes[character] ?? (byte >= 0x20 && byte < 0x7f ? character : form);
  });
  const packed = (form: string): number => [...form].reduceRight((sum, next) => (sum << 8) | next.charCodeAt(0), 0);
  return {
    hexForms: Int32Array.from(hex, packed),
    quotedForms: Int32Array.from(quoted, packed),
    quotedLengths: Uint8Array.from(quoted, (form) => form.length),
  };
}

/** Bytes of the UTF-8 sequence at `at`, whose first byte is at least 0xc2; 0 = there is none. Source: RFC 3629 §4. */
function sequenceLength(bytes: Uint8Array, at: number): number {
  const first = bytes[at] as number;
  const length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (first > 0xf4 || at + length > bytes.length) return 0;
  // The second byte rules out overlong forms, surrogates and what lies above U+10FFFF.
  const second = bytes[at + 1] as number;
  if (second < (first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80)) return 0;
  if (second > (first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf)) return 0;
  for (let i = 2; i < length; i++) if (((bytes[at + i] as number) & 0xc0) !== 0x80) return 0;
  return length;
}

/** A printable character stays as it is, and another one becomes `\uNNNN` or `\UNNNNNNNN`. */
function writeSequence(bytes: Uint8Array, from: number, length: number, target: DataView, offset: number): number {
  let point = (bytes[from] as number) & (0x7f >> length);
  for (let i = 1; i < length; i++) point = (point << 6) | ((bytes[from + i] as number) & 0x3f);
  let at = offset;
  if (isPrintable(point)) {
    for (let i = 0; i < length; i++) target.setUint8(at++, bytes[from + i] as number);
    return at;
  }
  const isShort = point < 0x1_0000;
  target.setUint16(at, isShort ? 0x5c75 : 0x5c55);
  at += 2;
  for (let shift = isShort ? 12 : 28; shift >= 0; shift -= 4) {
    target.setUint8(at++, "0123456789abcdef".charCodeAt((point >> shift) & 15));
  }
  return at;
}

/** By code point: 0 until it is met, then 1 if it is printable and -1 if not. */
let printability: Int8Array | undefined;

function isPrintable(point: number): boolean {
  printability ??= new Int8Array(0x11_0000);
  printability[point] ||= /[\p{L}\p{M}\p{N}\p{P}\p{S}]/u.test(String.fromCodePoint(point)) ? 1 : -1;
  return printability[point] === 1;
}

/** An id as etcdctl prints it: hexadecimal, unsigned. */
export function hexId(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16);
}

/** Sizes such as `20 kB`. Source: github.com/dustin/go-humanize Bytes. */
export function humanBytes(size: number): string {
  const units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
  if (size < 10) return `${size} B`;
  const power = Math.min(units.length - 1, Math.floor(Math.log10(size) / 3));
  const value = Math.floor((size / 1000 ** power) * 10 + 0.5) / 10;
  return `${value < 10 ? value.toFixed(1) : roundHalfToEven(value)} ${units[power]}`;
}

/** As Go's `%.0f`. */
function roundHalfToEven(value: number): number {
  const low = Math.floor(value);
  if (value - low !== 0.5) return Math.round(value);
  return low % 2 === 0 ? low : low + 1;
}
