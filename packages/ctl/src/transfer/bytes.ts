/**
 * Keys and values as texts with one character for each byte. They compare and sort as etcd's bytes
 * do, serve as keys of maps, and are what `atob` and `btoa` speak.
 */

import { bytesFromLatin1, latin1FromBytes } from "@etcd-ts/api";

export type ByteText = string;

const encoder = new TextEncoder();
const strictDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const toBytes: (text: ByteText) => Uint8Array = bytesFromLatin1;

export function fromBytes(bytes: Uint8Array): ByteText {
  return latin1FromBytes(bytes);
}

export function encodeText(text: string): ByteText {
  return /[\x80-\uffff]/.test(text) ? fromBytes(encoder.encode(text)) : text;
}

/** Undefined when the bytes are no UTF-8. */
export function decodeText(bytes: ByteText): string | undefined {
  if (!/[\x80-\xff]/.test(bytes)) return bytes;
  try {
    return strictDecoder.decode(toBytes(bytes));
  } catch {
    return undefined;
  }
}

/** Characters that are invisible, look like a space, or change the direction of the line. */
const unseen = /(?! )[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}]/u;
/** A space is easy to see only when it is alone and between two other characters of a name. */
const unseenSpace = /(?<![^ /]) | (?![^ /])/g;
const scalar = /[^\x80-\xff]|[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[\x80-\xff]/g;

/**
 * A key for people to read. Backslashes, invalid UTF-8 and whatever cannot be seen are escaped, so that such keys can be
 * told apart and the console's `parseKey` returns the same bytes.
 */
export function showKey(key: ByteText): string {
  if (!/[^!-[\]-~]/.test(key)) return key;
  const whole = decodeText(key) ?? "";
  // An "e" with a combining accent looks the same as the single character "é".
  const hasLookalike = whole !== whole.normalize("NFC");
  const shown = key.replace(scalar, (character) => {
    if (character === "\\") return "\\\\";
    const text = decodeText(character);
    const isEscaped = text === undefined || unseen.test(text) || (hasLookalike && /\p{M}/u.test(text));
    return isEscaped ? escapeBytes(character) : text;
  });
  return shown.replace(unseenSpace, "\\x20");
}

function escapeBytes(bytes: ByteText): string {
  return Array.from(bytes, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`).join("");
}

/** Where a range ends that holds all keys which begin so; `\0` = with the last key. */
export function prefixEnd(prefix: ByteText): ByteText {
  const kept = prefix.replace(/\xff+$/, "");
  if (kept === "") return "\0";
  return kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1);
}

/** A prefix that the user typed, as a folder: `/app` means `/app/`. The empty prefix stays empty. */
export function asFolder(prefix: ByteText, separator: ByteText): ByteText {
  return prefix === "" || prefix.endsWith(separator) ? prefix : prefix + separator;
}

/** The first key behind this one. */
export function after(key: ByteText): ByteText {
  return `${key}\0`;
}
