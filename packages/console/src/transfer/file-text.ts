/** Decodes an imported file. A file in a legacy encoding is refused, because its encoding can only be guessed. */

import { ImportError } from "./import-error.js";

/** Reads UTF-8 and UTF-16 (which Windows PowerShell writes), with or without a byte order mark. Throws `ImportError`. */
export function decodeFile(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new ImportError({ kind: "encoding" }, lineOfInvalidByte(bytes, encoding));
  }
}

/** JSON begins with an ASCII character, so a zero byte shows UTF-16 and its byte order. Source: RFC 4627, section 3. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return "utf-16be";
  return "utf-8";
}

/** Decodes line by line, until the decoder fails. */
function lineOfInvalidByte(bytes: Uint8Array, encoding: string): number {
  const decoder = new TextDecoder(encoding, { fatal: true });
  let line = 1;
  try {
    for (let start = 0; start < bytes.length; ) {
      const end = bytes.indexOf(0x0a, start) + 1 || bytes.length;
      line += decoder.decode(bytes.subarray(start, end), { stream: true }).split("\n").length - 1;
      start = end;
    }
  } catch {
    return line;
  }
  return line;
}
