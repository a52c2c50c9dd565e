/**
 * UTF-8 for the wire and for stored rows. Reading is strict, as protobuf asks. Writing goes straight into a message's buffer,
 * whose size must be known first; a lone surrogate becomes U+FFFD, as TextEncoder would have it.
 */

/** Every runtime has this global, and it is deterministic. The types of the pure zone are those of ECMAScript, which lack it. */
declare const TextDecoder: new (
  encoding: "utf-8",
  options: { readonly fatal: boolean; readonly ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };

/** Without `ignoreBOM`, a name that begins with U+FEFF would lose that character, which it keeps on Go members. */
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** The text of bytes[from, to), or undefined when it is not well-formed UTF-8. */
export function decodeUtf8(bytes: Uint8Array, from: number, to: number): string | undefined {
  try {
    return decoder.decode(bytes.subarray(from, to));
  } catch {
    return undefined;
  }
}

/** Bytes that `writeUtf8` will write. */
export function sizeUtf8(text: string): number {
  let size = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) continue;
    if (unit < 0x800) size += 1;
    // The two units of a surrogate pair make four bytes: two each. A lone one makes three.
    else if (unit >= 0xd800 && unit <= 0xdfff && isPairAt(text, i)) {
      size += 2;
      i++;
    } else size += 2;
  }
  return size;
}

/** Writes the text at `offset`; returns the offset after it. */
export function writeUtf8(target: Uint8Array, offset: number, text: string): number {
  let at = offset;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) target[at++] = unit;
    else if (unit < 0x800) {
      target[at++] = 0xc0 | (unit >> 6);
      target[at++] = 0x80 | (unit & 0x3f);
    } else if (unit >= 0xd800 && unit <= 0xdfff && isPairAt(text, i)) {
      const point = 0x1_0000 + ((unit & 0x3ff) << 10) + (text.charCodeAt(++i) & 0x3ff);
      target[at++] = 0xf0 | (point >> 18);
      target[at++] = 0x80 | ((point >> 12) & 0x3f);
      target[at++] = 0x80 | ((point >> 6) & 0x3f);
      target[at++] = 0x80 | (point & 0x3f);
    } else {
      const point = unit >= 0xd800 && unit <= 0xdfff ? 0xfffd : unit;
      target[at++] = 0xe0 | (point >> 12);
      target[at++] = 0x80 | ((point >> 6) & 0x3f);
      target[at++] = 0x80 | (point & 0x3f);
    }
  }
  return at;
}

function isPairAt(text: string, index: number): boolean {
  if (text.charCodeAt(index) > 0xdbff) return false;
  const next = text.charCodeAt(index + 1); // NaN at the end of the text
  return next >= 0xdc00 && next <= 0xdfff;
}

/** UTF-8 of a text in an array of its own. */
export function encodeUtf8(text: string): Uint8Array {
  const bytes = new Uint8Array(sizeUtf8(text));
  writeUtf8(bytes, 0, text);
  return bytes;
}
