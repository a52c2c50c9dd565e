/** A JSON file as a syntax tree, which keeps the source text of numbers and the line of every node. */

import { type ReadonlyStringMap, StringMap } from "@etcd-ts/api";
import { type Node, type ParseError, parseTree, printParseErrorCode, visit } from "jsonc-parser";
import { type ByteText, encodeText } from "./bytes.js";
import { lineAt } from "./file-text.js";
import { ImportError, type ImportProblem } from "./import-error.js";

export type { Node };

/** All methods throw `ImportError`. */
export class JsonDocument {
  readonly root: Node;
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
    const errors: ParseError[] = [];
    const root = parseTree(text, errors, { disallowComments: true });
    const [error] = errors;
    if (text.trim() === "") throw new ImportError({ kind: "noKeys" });
    if (error !== undefined || root === undefined) throw this.#syntaxError(error);
    this.root = root;
  }

  /** The parser notices a wrong comma only at the next token, which is usually on the next line. */
  #syntaxError(error: ParseError | undefined): ImportError {
    const offset = error?.offset ?? 0;
    const near = this.#text.slice(offset, offset + 30).split(/[\r\n]/)[0] ?? "";
    const previous = { offset: this.#text.slice(0, offset).trimEnd().length - 1 };
    const [before, isClosing] = [this.#text[previous.offset], /^[\]}]/.test(near)];
    // After a colon, #fff or //host is more likely a value that lacks its quotes.
    if (/^(\/[/*]|#)/.test(near) && before !== ":") return this.error({ kind: "jsonComment" }, { offset });
    if (isClosing && before === ",") return this.error({ kind: "trailingComma" }, previous);
    const wantsComma = error !== undefined && printParseErrorCode(error.error) === "CommaExpected";
    if (wantsComma && !isClosing && near !== "" && /[\r\n]/.test(this.#text.slice(previous.offset, offset))) {
      return this.error({ kind: "missingComma" }, previous);
    }
    return this.error({ kind: "syntax", near }, { offset });
  }

  error(problem: ImportProblem, node: Pick<Node, "offset">): ImportError {
    return new ImportError(problem, this.lineOf(node));
  }

  lineOf({ offset }: Pick<Node, "offset">): number {
    return lineAt(this.#text, offset);
  }

  source({ offset, length }: Node): string {
    return this.#text.slice(offset, offset + length);
  }

  /** The fields of an object; `known` lists those that it may have. */
  fields(object: Node, known?: readonly string[]): ReadonlyStringMap<Node> {
    if (object.type !== "object") throw this.error({ kind: "notEntry" }, object);
    const fields = new StringMap<Node>();
    for (const property of object.children ?? []) {
      const [name, value = property] = property.children ?? [];
      const field = String(name?.value);
      if (known?.includes(field) === false) throw this.error({ kind: "unknownField", field }, property);
      if (fields.has(field)) throw this.error({ kind: "repeatedField", field }, property);
      fields.set(field, value);
    }
    return fields;
  }

  /** A string as UTF-8. */
  text(node: Node, field: string): ByteText {
    const text = this.#string(node, field);
    // The encoder would replace it with U+FFFD.
    if (/\p{Surrogate}/u.test(text)) throw this.error({ kind: "loneSurrogate", field }, node);
    return encodeText(text);
  }

  /** Only canonical base64 is accepted: `atob` alone would also decode most plain words. */
  base64(node: Node, field: string): ByteText {
    const text = this.#string(node, field).replace(/[\r\n]/g, "");
    const bytes = text.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text) ? atob(text) : undefined;
    if (bytes === undefined || btoa(bytes) !== text) throw this.error({ kind: "notBase64", field }, node);
    return bytes;
  }

  #string(node: Node, field: string): string {
    if (node.type !== "string") throw this.error({ kind: "notString", field }, node);
    return String(node.value);
  }
}

/** Browsers do not agree on whether and how `JSON.parse` names the position. */
export function jsonErrorOffset(json: string): number {
  let first: number | undefined;
  const onError = (_: unknown, offset: number): void => {
    first ??= offset;
  };
  try {
    visit(json, { onError }, { disallowComments: true });
  } catch (error) {
    // Thousands of nested brackets overflow the stack.
    if (!(error instanceof RangeError)) throw error;
  }
  return first ?? json.length;
}
