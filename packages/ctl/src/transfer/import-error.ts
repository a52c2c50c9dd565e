/** Why a file cannot be imported. `import-words.ts` turns the problem into a sentence. */

export type ImportProblem =
  | { readonly kind: "encoding" | "zeroByte" | "tooLarge" | "notKeyFile" | "noKeys" | "keysOnly" | "notEntry" }
  | {
      readonly kind: "notMapping" | "badName" | "severalDocuments" | "yamlTooLarge" | "expandsTooFar" | "notAssignment";
    }
  | { readonly kind: "trailingComma" | "missingComma" | "jsonComment" | "ttlWithoutLease" }
  /** `detail` is the YAML parser's message. */
  | { readonly kind: "yaml"; readonly detail: string }
  | { readonly kind: "syntax"; readonly near: string }
  | { readonly kind: FieldProblem; readonly field: string }
  /** `key` is written as `showKey` writes it. */
  | { readonly kind: "duplicateKey"; readonly key: string };

export type FieldProblem =
  | "missingField"
  | "unknownField"
  | "repeatedField"
  | "nullValue"
  | "notString"
  | "notBase64"
  | "loneSurrogate"
  | "badLease"
  | "badTtl"
  | "unknownTag"
  | "unknownAlias"
  | "otherFormat"
  | "unclosedQuote"
  | "afterQuote";

export class ImportError extends Error {
  override readonly name = "ImportError";
  readonly problem: ImportProblem;
  /** Counted from 1; undefined for a problem of the whole file. */
  readonly line: number | undefined;

  constructor(problem: ImportProblem, line?: number) {
    super(`${line === undefined ? "" : `line ${line}: `}${Object.values(problem).join(" ")}`);
    this.problem = problem;
    this.line = line;
  }
}

/** In the console, the readers are a module of their own, with their own copy of the class. */
export function isImportError(error: unknown): error is ImportError {
  return error instanceof Error && error.name === "ImportError";
}
