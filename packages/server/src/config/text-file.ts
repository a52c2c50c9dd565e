/** The text of a small file that a flag names, such as a password. */

import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

/** Reads UTF-8, or UTF-16 with a byte order mark. The mark is no part of the text. */
export function decodeTextFile(bytes: Uint8Array, refuse: (why: string) => never): string {
  const why = "it is neither UTF-8 nor UTF-16 with a byte order mark; save it as UTF-8";
  let text: string;
  try {
    text = new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", { fatal: true }).decode(bytes);
  } catch {
    return refuse(why);
  }
  // UTF-32, and UTF-16 without the mark, decode without an error, but into text with zeros.
  return text.includes("\0") ? refuse(why) : text;
}
