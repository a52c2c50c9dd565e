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
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replace(unprintable, (character) => character.replace(/[^\t\n]/g, escaped));
}
