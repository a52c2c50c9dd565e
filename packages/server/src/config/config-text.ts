/** The text of a configuration file, whichever editor has saved it. */

/** UTF-16 is recognised by its byte order mark or by the zero bytes of ASCII. Bytes that are invalid become U+FFFD. */
export function decodeConfigText(bytes: Uint8Array): string {
  const [first, second] = bytes;
  const isBigEndian = (first === 0xfe && second === 0xff) || first === 0;
  const isLittleEndian = (first === 0xff && second === 0xfe) || second === 0;
  if (!isBigEndian && !isLittleEndian) return new TextDecoder().decode(bytes);
  const swapped = isBigEndian ? bytes.map((_, i) => bytes[i ^ 1] ?? 0) : bytes;
  return new TextDecoder("utf-16le").decode(swapped);
}

/** With line feeds for all of YAML 1.1's line breaks, and without the invisible characters that editors leave behind. */
export function cleanConfigText(text: string): string {
  return text
    .replaceAll("\r\r\n", "\n")
    .split(/\r\n|[\r\n\u0085\u2028\u2029]/)
    .map(cleanLine)
    .join("\n");
}

/** Text that was copied from a web page has no-break spaces where YAML needs spaces. Values keep their inner ones. */
function cleanLine(line: string): string {
  // DOS ends a file with Ctrl-Z, and files that were joined have a byte order mark each.
  if (line === "\u001a") return "";
  const bare = line.replace(/^[\ufeff\u200b]+/, "");
  const spaced = bare.replace(/^[\s-]*(?:[\w-]+:\s*)?/, (head) => head.replace(/\p{Zs}/gu, " "));
  return /[^\S \t]/.test(spaced.slice(spaced.trimEnd().length)) ? spaced.trimEnd() : spaced;
}
