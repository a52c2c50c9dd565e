/** The text of a configuration file, whichever editor has saved it. */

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
