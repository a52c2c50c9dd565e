/** Base64 without Buffer and btoa, which the pure zone does not have. Source: RFC 4648. */

import { bytesFromLatin1, latin1FromBytes } from "./bytes.js";

const standard = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

const digits: Uint8Array = bytesFromLatin1(standard);
const padding = 0x3d;
const lineFeed = 0x0a;
const carriageReturn = 0x0d;

const invalid = 0xff;
/** By character code: 0 to 63, or `invalid`, which has all their bits and more. */
const standardValues: Uint8Array = valuesOf(standard);
const urlValues: Uint8Array = valuesOf(`${standard.slice(0, 62)}-_`);

function valuesOf(alphabet: string): Uint8Array {
  const values = new Uint8Array(256).fill(invalid);
  for (let i = 0; i < alphabet.length; i++) values[alphabet.charCodeAt(i)] = i;
  return values;
}

/** Standard alphabet, padded. */
export function encodeBase64(bytes: Uint8Array): string {
  const text = new Uint8Array(Math.ceil(bytes.length / 3) * 4);
  writeBase64(bytes, 0, bytes.length, text, 0);
  return latin1FromBytes(text);
}

/**
 * Writes bytes[from, to) at `offset`, four characters for each three bytes and, if some are left over, a last four
 * with padding; returns the offset after them.
 */
export type Base64Writer = (bytes: Uint8Array, from: number, to: number, target: Uint8Array, offset: number) => number;

export const writeBase64: Base64Writer = (bytes, from, to, target, offset) => {
  let at = offset;
  let pos = from;
  for (; pos + 2 < to; pos += 3) {
    const group = ((bytes[pos] as number) << 16) | ((bytes[pos + 1] as number) << 8) | (bytes[pos + 2] as number);
    target[at] = digits[group >> 18] as number;
    target[at + 1] = digits[(group >> 12) & 63] as number;
    target[at + 2] = digits[(group >> 6) & 63] as number;
    target[at + 3] = digits[group & 63] as number;
    at += 4;
  }
  if (pos === to) return at;
  const group = ((bytes[pos] as number) << 16) | (pos + 1 < to ? (bytes[pos + 1] as number) << 8 : 0);
  target[at] = digits[group >> 18] as number;
  target[at + 1] = digits[(group >> 12) & 63] as number;
  target[at + 2] = pos + 1 < to ? (digits[(group >> 6) & 63] as number) : padding;
  target[at + 3] = padding;
  return at + 4;
};

/**
 * The bytes of the base64 in text[from, to), or undefined when it is none. Takes either alphabet, but not both at once;
 * padding in full or, when the length is no multiple of four, not at all; and skips line breaks. That is what Go's
 * protojson takes.
 */
export function decodeBase64(text: Uint8Array | string, from = 0, to: number = text.length): Uint8Array | undefined {
  if (typeof text !== "string") return decodeText(text, from, to);
  const part = text.slice(from, to);
  // A character above U+00FF must not be cut down to one that is a digit.
  return /[\u0100-\uffff]/.test(part) ? undefined : decodeText(bytesFromLatin1(part), 0, part.length);
}

function decodeText(text: Uint8Array, from: number, to: number): Uint8Array | undefined {
  const isPadded = (to - from) % 4 === 0;
  const bytes = decodeDigits(text, from, to, isPadded);
  if (bytes !== undefined) return bytes;
  // Seldom there are line breaks, which only now need to be looked for.
  const digits = text.slice(from, to).filter((byte) => byte !== lineFeed && byte !== carriageReturn);
  if (digits.length === to - from || (isPadded && digits.length % 4 !== 0)) return undefined;
  return decodeDigits(digits, 0, digits.length, isPadded);
}

function decodeDigits(text: Uint8Array, from: number, to: number, isPadded: boolean): Uint8Array | undefined {
  let end = to;
  for (let count = 0; isPadded && count < 2 && end > from && text[end - 1] === padding; count++) end--;
  if ((end - from) % 4 === 1) return undefined;
  return decodeAlphabet(text, from, end, standardValues) ?? decodeAlphabet(text, from, end, urlValues);
}

function decodeAlphabet(text: Uint8Array, from: number, end: number, values: Uint8Array): Uint8Array | undefined {
  const bytes = new Uint8Array(Math.floor(((end - from) * 3) / 4));
  let at = 0;
  let pos = from;
  for (; pos + 3 < end; pos += 4) {
    const first = values[text[pos] as number] as number;
    const second = values[text[pos + 1] as number] as number;
    const third = values[text[pos + 2] as number] as number;
    const fourth = values[text[pos + 3] as number] as number;
    if ((first | second | third | fourth) === invalid) return undefined;
    bytes[at] = (first << 2) | (second >> 4);
    bytes[at + 1] = (second << 4) | (third >> 2);
    bytes[at + 2] = (third << 6) | fourth;
    at += 3;
  }
  if (pos === end) return bytes;
  const first = values[text[pos] as number] as number;
  const second = values[text[pos + 1] as number] as number;
  const third = pos + 2 < end ? (values[text[pos + 2] as number] as number) : 0;
  if ((first | second | third) === invalid) return undefined;
  bytes[at] = (first << 2) | (second >> 4);
  if (pos + 2 < end) bytes[at + 1] = (second << 4) | (third >> 2);
  return bytes;
}
