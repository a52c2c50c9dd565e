/** Decodes an imported file. A file in a legacy encoding is refused, because its encoding can only be guessed. */

import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { ImportError } from "./import-error.js";

/** Reads UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes. Throws `ImportError`. */
export function decodeFile(bytes: Uint8Array): string {
  const encoding = getBOMEncoding(bytes) ?? "utf-8";
  const text = decodeOrUndefined(bytes, encoding, { stream: false });
  if (text === undefined) throw new ImportError({ kind: "encoding" }, lineOfInvalidByte(bytes, encoding));
  // UTF-32, UTF-16 without the mark and most binary files decode without an error, but into text with zeros.
  const zero = text.indexOf("\0");
  if (zero >= 0) throw new ImportError({ kind: "zeroByte" }, lineAt(text, zero));
  return text;
}

/** Replaces CRLF and CR by LF. */
export function withLineFeeds(text: string): string {
  return text.replace(/\r\n?/g, "\n");
}

/** Counted from 1. */
export function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split(/\r\n|\r|\n/).length;
}

function decodeOrUndefined(
  bytes: Uint8Array,
  encoding: string,
  options: { readonly stream: boolean },
): string | undefined {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes, options);
  } catch {
    return undefined;
  }
}

/** Bisects for the longest beginning that is valid. */
function lineOfInvalidByte(bytes: Uint8Array, encoding: string): number {
  let [valid, lo, hi] = ["", 0, bytes.length];
  while (lo < hi) {
    const middle = Math.ceil((lo + hi) / 2);
    const text = decodeOrUndefined(bytes.subarray(0, middle), encoding, { stream: true });
    if (text === undefined) hi = middle - 1;
    else [valid, lo] = [text, middle];
  }
  return lineAt(valid, valid.length);
}
