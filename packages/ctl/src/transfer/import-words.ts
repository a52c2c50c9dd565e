/** The English sentences about an imported file. The console has them in Chinese too. */

import type { FieldProblem, ImportProblem } from "./import-error.js";
import type { Caveat } from "./settings.js";

type PlainProblem = Exclude<ImportProblem["kind"], FieldProblem | "yaml" | "syntax" | "duplicateKey">;

export interface ImportWords {
  readonly importProblems: Readonly<Record<PlainProblem, string>>;
  readonly importFieldProblems: Readonly<Record<FieldProblem, (field: string) => string>>;
  readonly importSyntax: (near: string) => string;
  readonly importYamlSyntax: (detail: string) => string;
  readonly importDuplicate: (key: string) => string;
}

export const acceptedFormats =
  "The accepted formats are JSON, YAML, .env, and the output of etcdctl export, etcdctl get --write-out=json and consul kv export.";

export const importCaveats: Readonly<Record<Caveat, string>> = {
  cutAtHash: "Outside quotes, # begins a comment. Put the value in quotes if the # belongs to it:",
  escapedLineFeed: "In double quotes, \\n is a line break. Use single quotes if it belongs to a path:",
  redefined: "The last value counts where a name is given several:",
  consulFlags: "etcd has no place for Consul's flags, so these keys lose theirs:",
};

export const importWords: ImportWords = {
  importProblems: {
    encoding:
      "The file is neither UTF-8 nor UTF-16 with a byte order mark. If it is in GBK or Windows-1252, save it as UTF-8.",
    zeroByte: "The file contains a NUL character. Remove it, or save the file as UTF-8 if it is in UTF-16 or UTF-32.",
    tooLarge: "The file is larger than 256 MB. Split it, or restore a snapshot instead.",
    notKeyFile: 'Expected {"keys": [{"key": "…", "value": "…"}]}, or the output of etcdctl get --write-out=json.',
    noKeys: "The file contains no keys.",
    keysOnly:
      'No key has a value, as in the output of --keys-only. Run etcdctl without that flag, or add "value": "" if the values are empty.',
    notEntry: 'Each entry must be an object with "key" and "value".',
    notMapping: `Expected names with values, as in an object or a mapping. ${acceptedFormats}`,
    badName: "A name must be text that is not empty. If this is a template such as {{ … }}, put it in quotes.",
    severalDocuments: "A second YAML document begins here. Import each from a file of its own.",
    yamlTooLarge: "The YAML file is larger than 10 MB. Split it, or convert it to JSON.",
    expandsTooFar: "The file is nested too deeply, or its aliases repeat too much of it.",
    notAssignment: "Expected NAME=value, or a comment that begins with #.",
    trailingComma: "JSON allows no comma after the last entry. Remove it.",
    missingComma: "A comma is missing at the end of the line.",
    jsonComment: "JSON allows no comments. Remove this one.",
    ttlWithoutLease:
      'The field "ttl" only describes an exported "lease". For a new key that expires, use etcdctl put --ttl.',
  },
  importFieldProblems: {
    missingField: (field) => `The entry has no ${field}.`,
    unknownField: (field) => `The field ${field} is unknown.`,
    repeatedField: (field) => `The field ${field} is given twice.`,
    nullValue: (field) => `The field ${field} is null. Write "" for an empty value, or remove the entry.`,
    notString: (field) => `The field ${field} must be a string.`,
    notBase64: (field) => `The field ${field} is not valid base64.`,
    loneSurrogate: (field) => `The field ${field} contains half a surrogate pair, which UTF-8 cannot store.`,
    badLease: (field) => `The field ${field} is not a lease ID.`,
    badTtl: (field) => `The field ${field} must be a whole number of seconds, from 1 to 9,000,000,000.`,
    unknownTag: (tag) => `The tag ${tag} is unknown. Remove it, or put the value in quotes.`,
    unknownAlias: (alias) => `No earlier anchor is named ${alias}. If this is text, put it in quotes.`,
    otherFormat: (extension) =>
      `The format ${extension} is not supported, and this line may mean something else in .env or YAML. ${acceptedFormats} Convert the file, or choose the format to read it in.`,
    unclosedQuote: (field) => `The value of ${field} has no closing quote.`,
    afterQuote: (field) =>
      `The value of ${field} goes on after its closing quote, or lacks one. A backslash does not escape a quote: put the value in another kind of quotes.`,
  },
  importSyntax: (near) => (near === "" ? "The JSON is incomplete." : `Invalid JSON at \`${near}\`.`),
  importYamlSyntax: (detail) => `Invalid YAML: ${detail}.`,
  importDuplicate: (key) => `The key ${key} appears earlier with another value or lease.`,
};

export function problemText(problem: ImportProblem, words: ImportWords): string {
  if ("field" in problem) return words.importFieldProblems[problem.kind](JSON.stringify(problem.field.slice(0, 60)));
  if (problem.kind === "syntax") return words.importSyntax(problem.near);
  if (problem.kind === "yaml") return words.importYamlSyntax(problem.detail.slice(0, 200));
  if (problem.kind === "duplicateKey") return words.importDuplicate(problem.key);
  return words.importProblems[problem.kind];
}

/** The field of these problems is one of our own words. */
const ownFields: readonly FieldProblem[] = [
  "missingField",
  "notString",
  "notBase64",
  "badLease",
  "badTtl",
  "otherFormat",
];

/** In a malformed file, even what the parser takes for a name may be part of a value, as in `password: {secret}`. */
export function problemTextWithoutValues(problem: ImportProblem): string {
  if (problem.kind === "syntax" && problem.near !== "") return "Invalid JSON.";
  if (problem.kind === "yaml") return "Invalid YAML.";
  if ("field" in problem && !ownFields.includes(problem.kind))
    return importWords.importFieldProblems[problem.kind]("(hidden)");
  return problemText(problem, importWords);
}
