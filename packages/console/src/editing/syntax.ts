/** Which syntax a value is edited in, and its first syntax error. An error is a warning only: etcd stores any bytes. */

import { withLineFeeds } from "@etcd-ts/ctl/transfer";
import type { ByteText } from "../basics/bytes.js";
import { isJson } from "../values/json-text.js";
import { isYaml } from "../values/value-kind.js";

export const syntaxes = ["text", "json", "yaml"] as const;
export type Syntax = (typeof syntaxes)[number];

export interface SyntaxProblem {
  /** Each line ending counts as one character. */
  readonly offset: number;
  /** Both are counted from 1. */
  readonly line: number;
  readonly column: number;
  /** The YAML parser's own words. */
  readonly detail: string | undefined;
}

/** The YAML parser takes about a second for this many characters, during which nobody can type. */
export const yamlCheckedMax = 300_000;

/** `[section]` begins an INI file, and `{{` a template. */
const jsonStart = /^\s*(\{(?!\{)|\[\s*([[\]{"\d-]|true\b|false\b|null\b|$))/;

export function guessSyntax(key: ByteText, text: string): Syntax {
  if (/\.json$/i.test(key)) return "json";
  if (/\.ya?ml$/i.test(key)) return "yaml";
  if (jsonStart.test(text)) return "json";
  return isYaml(text) ? "yaml" : "text";
}

/** Undefined when there is none. Rejects if the parser cannot be loaded. */
export async function findProblem(exact: string, syntax: Syntax): Promise<SyntaxProblem | undefined> {
  const text = withLineFeeds(exact);
  if (syntax === "text" || text.trim() === "") return undefined;
  if (syntax === "json") {
    const json = text.replace(/^\ufeff/, " ");
    if (isJson(json)) return undefined;
    const { jsonErrorOffset } = await import("../on-demand/readers.js");
    return problemAt(text, jsonErrorOffset(json), undefined);
  }
  const { parseAllDocuments } = await import("../on-demand/yaml.js");
  const [error] = parseAllDocuments(text, { prettyErrors: false }).flatMap(({ errors }) => errors);
  return error && problemAt(text, error.pos[0], error.message);
}

function problemAt(text: string, offset: number, detail: string | undefined): SyntaxProblem {
  const lines = text.slice(0, offset).split("\n");
  return { offset, line: lines.length, column: (lines.at(-1)?.length ?? 0) + 1, detail };
}
