/**
 * A `.env` file: lines of `NAME=value`, optionally after `export`. Variables are not expanded. The usual libraries skip
 * lines that they cannot read; this refuses them, with their number.
 */

import { encodeText } from "../basics/bytes.js";
import { withLineFeeds } from "../values/text-edit.js";
import { lineAt } from "./file-text.js";
import { ImportError } from "./import-error.js";
import type { Setting } from "./settings.js";

const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", '"': '"', $: "$", "\\": "\\" };

/** Throws `ImportError`. */
export function envSettings(source: string): readonly Setting[] {
  const text = withLineFeeds(source);
  const settings: Setting[] = [];
  let offset = 0;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = offset;
    const match = pattern.exec(text);
    offset += match?.[0].length ?? 0;
    return match;
  };
  for (take(/\s*/y); offset < text.length; take(/\s*/y)) {
    if (take(/#[^\n]*/y) !== null) continue;
    const start = offset;
    const line = (): number => lineAt(text, start);
    const field = take(/(?:export[ \t]+)?([\p{L}\p{N}_./-]+)[ \t]*=/uy)?.[1];
    if (field === undefined) throw new ImportError({ kind: "notAssignment" }, line());
    const quote = take(/[ \t]*(["'`])/y)?.[1];
    let value: string;
    if (quote === undefined) {
      // As in a shell, `#` begins a comment only after a space.
      const rest = (take(/[^\n]*/y)?.[0] ?? "").replace(/[ \t]#.*/s, "");
      value = rest.trim();
    } else {
      const end = closingQuote(text, offset, quote);
      if (end === undefined) throw new ImportError({ kind: "unclosedQuote", field }, line());
      value = text.slice(offset, end);
      if (quote === '"') value = value.replace(/\\(.)/g, (whole, letter: string) => escapes[letter] ?? whole);
      offset = end + 1;
      if (take(/[ \t]*(#[^\n]*)?(\n|$)/y) === null) throw new ImportError({ kind: "afterQuote", field }, line());
    }
    settings.push({ path: [encodeText(field)], value: encodeText(value), isJson: false, line });
  }
  return settings;
}

function closingQuote(text: string, start: number, quote: string): number | undefined {
  for (let at = start; at < text.length; at++) {
    if (text[at] === quote) return at;
    if (quote === '"' && text[at] === "\\") at++;
  }
  return undefined;
}
