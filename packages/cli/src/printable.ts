/**
 * Keys and names are other users' text. Control characters in them would steer a terminal, and bidirectional marks would
 * make it show something else than is there.
 */

const unprintable = /[\p{C}\p{Zl}\p{Zp}]/gu;

/** For one field of a line or a table: `\u{202e}` in place of each such character. Bytes are read as UTF-8. */
export function printable(text: string | Uint8Array): string {
  const decoded = typeof text === "string" ? text : Buffer.from(text).toString();
  return decoded.replace(unprintable, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`);
}

/** For whole lines: line feeds and tabs stay, and the escapes are JSON's, so that JSON keeps its meaning. */
export function escapeControls(text: string): string {
  if (!/[^\t\n -~]/.test(text)) return text;
  // A replacement function would take a second for a megabyte of control characters.
  const units = Buffer.allocUnsafe(text.length * 12);
  let end = 0;
  const add = (unit: number): void => {
    units[end++] = unit;
    units[end++] = unit >> 8;
  };
  for (let at = 0; at < text.length;) {
    const point = text.codePointAt(at) ?? 0;
    const escapes = needsEscape(point);
    for (const next = at + (point > 0xffff ? 2 : 1); at < next; at++) {
      const unit = text.charCodeAt(at);
      if (escapes) {
        add(backslash);
        add(letterU);
        for (let shift = 12; shift >= 0; shift -= 4) add("0123456789abcdef".charCodeAt((unit >> shift) & 15));
      } else add(unit);
    }
  }
  return units.toString("utf16le", 0, end);
}

const [backslash, letterU] = [0x5c, 0x75];
/** What is known of each code point: 0 for nothing, 1 for printable and 2 for unprintable. */
let verdicts: Uint8Array | undefined;

function needsEscape(point: number): boolean {
  if (point < 0x7f) return point < 0x20 && point !== 0x09 && point !== 0x0a;
  verdicts ??= new Uint8Array(0x110000);
  verdicts[point] ||= String.fromCodePoint(point).search(unprintable) < 0 ? 1 : 2;
  return verdicts[point] === 2;
}

/** Returns the beginning and the length of a long text. A name or URL from a client may have megabytes. */
export function shortened(text: string, lengthMax = 1024): string {
  if (text.length <= lengthMax) return text;
  const splitsPair = (text.codePointAt(lengthMax - 1) ?? 0) > 0xffff;
  return `${text.slice(0, splitsPair ? lengthMax - 1 : lengthMax)}… (${text.length} characters)`;
}
