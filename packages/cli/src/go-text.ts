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

/** The text of a Go string literal in double quotes. Source: Go strconv.Unquote. Throws SyntaxError. */
export function unquote(literal: string): string {
  return literal.slice(1, -1).replace(escapeForm, (written, hex, code) => {
    if (hex !== undefined) return String.fromCharCode(Number.parseInt(hex, 16));
    if (code !== undefined) return String.fromCodePoint(Number.parseInt(code, 16));
    const meant = Object.keys(escapes).find((character) => escapes[character] === written);
    if (meant === undefined) throw new SyntaxError("invalid syntax");
    return meant;
  });
}

const escapeForm = /\\(?:x([0-9a-f]{2})|u([0-9a-f]{4})|[\s\S])/gi;

/** Text or bytes as a Go string literal. Source: Go strconv.Quote. */
export function quote(text: string | Uint8Array): string {
  const bytes = typeof text === "string" ? Buffer.from(text) : text;
  let result = '"';
  for (let i = 0; i < bytes.length; ) {
    const length = runeLength(bytes, i);
    if (length === 0) {
      result += `\\x${hexByte(bytes[i] ?? 0)}`;
      i++;
      continue;
    }
    result += quoteRune(Buffer.from(bytes.subarray(i, i + length)).toString());
    i += length;
  }
  return `${result}"`;
}

function quoteRune(rune: string): string {
  const escaped = escapes[rune];
  if (escaped !== undefined) return escaped;
  const point = rune.codePointAt(0) ?? 0;
  if (rune === " " || /^[\p{L}\p{M}\p{N}\p{P}\p{S}]$/u.test(rune)) return rune;
  if (point < 0x20 || point === 0x7f) return `\\x${hexByte(point)}`;
  return point < 0x1_0000 ? `\\u${point.toString(16).padStart(4, "0")}` : `\\U${point.toString(16).padStart(8, "0")}`;
}

/** Bytes of the UTF-8 sequence at `at`; 0 = there is none. */
function runeLength(bytes: Uint8Array, at: number): number {
  const first = bytes[at] ?? 0;
  const length = first < 0x80 ? 1 : first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : first < 0xf5 ? 4 : 0;
  const sequence = bytes.subarray(at, at + length);
  return Buffer.compare(Buffer.from(Buffer.from(sequence).toString()), sequence) === 0 ? length : 0;
}

function hexByte(byte: number): string {
  return byte.toString(16).padStart(2, "0");
}

/** `\xNN` for every byte: what `--hex` prints. */
export function hexEscaped(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => `\\x${hexByte(byte)}`).join("");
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
