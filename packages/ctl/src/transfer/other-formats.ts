/**
 * Formats that are not imported, but whose simple files are valid `.env` or YAML too. A file with such a name is accepted only
 * if its own format gives the same names and values.
 */

import { type ByteText, encodeText } from "./bytes.js";
import { withLineFeeds } from "./file-text.js";
import { ImportError } from "./import-error.js";
import type { ImportFormat } from "./import-formats.js";
import type { Setting } from "./settings.js";

export interface OtherFormat {
  readonly extension: string;
  /** It matches a line without escapes, nesting or expansion. The first group is the name, and one of the others is the value. */
  readonly plainLine: RegExp | undefined;
}

const properties = /^[ \t]*(?!!)([^\s=:\\]+)[ \t]*[=:][ \t]*(?![ \t])([^\\]*)$/;
/** Dialects differ in quotes and in comments after a value, and an indented line may continue the one before. */
const ini = /^(?![;[])([^\s=:]+)[ \t]*[=:](?!.*[ \t];)[ \t]*(?![ \t])(.*[^ \t\\])?[ \t]*$/;
const toml = /^[ \t]*([\w-]+)[ \t]*=[ \t]*(?:"([^"\\]*)"|'([^']*)'|([\w.:+-]+|\[[^#]*\]))[ \t]*(?:#.*)?$/;
const shell =
  /^[ \t]*(?:export[ \t]+)?(\w+)=(?:"((?:[^"\\$`]|\\[^"\\$`])*\$?)"|'([^']*)'|(?!~)([^\s"'\\$`;&|<>()]*))(?:[ \t]+(?:#.*)?)?$/;

const plainLines: Readonly<Record<string, RegExp | undefined>> = {
  ...{ properties, ini, cfg: ini, cnf: ini, toml, hcl: toml, tfvars: toml, sh: shell, bash: shell, zsh: shell },
  ...{ props: properties, prefs: properties, csv: undefined, tsv: undefined, xml: undefined },
};

/** The last known extension counts, so `app.properties.example` has another format, and `app.properties.env` has not. */
export function otherFormatOf(name: string, guessed: ImportFormat): OtherFormat | undefined {
  for (const part of name.toLowerCase().split(".").slice(1).reverse()) {
    const extension = part.replace(/(?<=^properties)[-_].*|~$/, "");
    // YAML files are named .cfg too, as those of cloud-init are.
    if (/^(env|ya?ml)$/.test(extension) || (extension === "cfg" && guessed === "yaml")) break;
    if (Object.hasOwn(plainLines, extension)) return { extension, plainLine: plainLines[extension] };
  }
  return undefined;
}

/** Throws `ImportError` unless `read` gives what the text means in its own format. */
export async function readIfSame(
  { extension, plainLine }: OtherFormat,
  text: string,
  read: () => Promise<readonly Setting[]>,
): Promise<readonly Setting[]> {
  const refusal = (line: number | undefined): ImportError =>
    new ImportError({ kind: "otherFormat", field: `.${extension}` }, line);
  const meant = new Map<ByteText, { readonly value: ByteText; readonly line: number }>();
  for (const [at, line] of withLineFeeds(text).split("\n").entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const [, name, ...values] = plainLine?.exec(line) ?? [];
    if (name === undefined) throw refusal(at + 1);
    meant.set(encodeText(name), { value: encodeText(values.join("")), line: at + 1 });
  }
  const settings = await read().catch((error: unknown) => {
    throw error instanceof ImportError ? refusal(error.line) : error;
  });
  const found = new Map(settings.map(({ path, value }) => [path.join("\n"), value]));
  for (const [name, { value, line }] of meant) if (found.get(name) !== value) throw refusal(line);
  return settings;
}
