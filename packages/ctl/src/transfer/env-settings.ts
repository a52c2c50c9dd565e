/**
 * A `.env` file, with the values that `node --env-file` gives it: lines of `NAME=value`, optionally after `export`.
 * Variables are not expanded. Node skips a line that it cannot read and whatever follows a closing quote; this refuses
 * them, with the line's number.
 */

import { StringMap } from "@etcd-ts/api";
import { encodeText } from "./bytes.js";
import { lineAt, withLineFeeds } from "./file-text.js";
import { ImportError } from "./import-error.js";
import type { Caveat, Setting } from "./settings.js";

/** Throws `ImportError`. */
export function envSettings(source: string): readonly Setting[] {
  const text = withLineFeeds(source);
  const settings = new StringMap<Setting>();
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
    const field = take(/(?:export[ \t]+)?([^\s=]+)[ \t]*=/y)?.[1];
    if (field === undefined) throw new ImportError({ kind: "notAssignment" }, line());
    const quote = take(/[ \t]*(["'`])/y)?.[1];
    const caveats: Caveat[] = [];
    let value: string;
    if (quote === undefined) {
      const [, written = "", comment = ""] = take(/([^#\n]*)([^\n]*)/y) ?? [];
      if (comment !== "" && !/[ \t]$/.test(written)) caveats.push("cutAtHash");
      value = written.replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, "");
    } else {
      // A backslash does not escape a quote, so that "C:\tools\" is a path.
      const end = text.indexOf(quote, offset);
      if (end < 0) throw new ImportError({ kind: "unclosedQuote", field }, line());
      value = text.slice(offset, end);
      if (quote === '"' && value.includes("\\n")) {
        caveats.push("escapedLineFeed");
        value = value.replaceAll("\\n", "\n");
      }
      offset = end + 1;
      if (take(/[ \t]*(#[^\n]*)?(\n|$)/y) === null) throw new ImportError({ kind: "afterQuote", field }, line());
    }
    const bytes = encodeText(value);
    const earlier = settings.get(field);
    if (earlier !== undefined && (earlier.value !== bytes || earlier.caveats?.includes("redefined"))) {
      caveats.push("redefined");
    }
    settings.set(field, { path: [encodeText(field)], value: bytes, isJson: false, line, caveats });
  }
  return [...settings.values()];
}
