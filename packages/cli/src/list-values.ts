/**
 * The values of list flags, which pflag reads as CSV: an item may stand in double quotes, and then holds commas, and quotes
 * that are doubled. Go drops all lines but the first; here a line break separates items, too.
 *
 * Source: github.com/spf13/pflag string_slice.go; the error texts are those of Go's encoding/csv.
 */

/** Throws for a quote in a wrong place. */
export function parseList(value: string): readonly string[] {
  const text = value.replaceAll("\r\n", "\n").replace(/\r$/, "");
  const items: string[] = [];
  for (let at = skipLineBreaks(text, 0); at < text.length;) {
    const isQuoted = text[at] === '"';
    const form = isQuoted ? /"((?:[^"]|"")*)("?)/y : /([^",\n]*)/y;
    form.lastIndex = at;
    const [, item = "", closingQuote] = form.exec(text) ?? [];
    const end = form.lastIndex;
    if (closingQuote === "") throw parseError(text, end, misplacedQuote);
    if (end < text.length && text[end] !== "," && text[end] !== "\n") {
      throw isQuoted ? parseError(text, end - 1, misplacedQuote) : parseError(text, end, bareQuote);
    }
    items.push(item.replaceAll('""', '"'));
    at = skipLineBreaks(text, end + 1);
    if (text[end] === "," && at === text.length) items.push("");
  }
  return items;
}

export function formatList(items: readonly string[]): string {
  return items.map((item) => (/[",\r\n]|^\s/.test(item) ? `"${item.replaceAll('"', '""')}"` : item)).join(",");
}

const misplacedQuote = 'extraneous or missing " in quoted-field';
const bareQuote = 'bare " in non-quoted-field';

function skipLineBreaks(text: string, from: number): number {
  let at = from;
  while (text[at] === "\n") at++;
  return at;
}

function parseError(text: string, at: number, reason: string): Error {
  const lines = text.slice(0, at).split("\n");
  return new Error(
    `parse error on line ${lines.length}, column ${Buffer.byteLength(lines.at(-1) ?? "") + 1}: ${reason}`,
  );
}
