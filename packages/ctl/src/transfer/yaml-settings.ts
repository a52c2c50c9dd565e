/**
 * Plain YAML: nested mappings become folders. Scalars are stored as they are written, so `1.10`, `0755` and `no` stay
 * what they are; sequences are stored as JSON text. Aliases and merge keys are resolved.
 *
 * Source: yaml.org/spec/1.2.2, yaml.org/type/merge.html, yaml.org/type/binary.html.
 */

import { type ReadonlyStringMap, StringMap, StringSet } from "@etcd-ts/api";
import type { Alias, Document, Node, Scalar, YAMLMap } from "yaml";
import { type ByteText, encodeText, fromBytes } from "./bytes.js";
import { lineAt, withLineFeeds } from "./file-text.js";
import { ImportError, type ImportProblem } from "./import-error.js";
import type { Setting } from "./settings.js";

/** The parser is large, so it is loaded only for a YAML file. */
export type LoadYaml = () => Promise<Parser>;

type Parser = Pick<typeof import("yaml"), "isAlias" | "isMap" | "isScalar" | "isSeq" | "parseAllDocuments" | "visit">;
type Value = Exclude<Node, Alias>;

/** The parser is much slower than JSON's, and blocks the page. */
const textLengthMax = 10 * 1024 * 1024;
/** Aliases can repeat a node any number of times. A file may expand to this much, plus a multiple of its own length. */
const expandedBase = 4 * 1024 * 1024;
const expandedPerCharacter = 20;
const nodeCost = 16;
const depthMax = 100;
const standardTags = /^tag:yaml\.org,2002:(str|int|float|bool|null|map|seq|binary|timestamp|merge)$/;

/** Throws `ImportError`. */
export async function yamlSettings(source: string, loadYaml: LoadYaml): Promise<readonly Setting[]> {
  if (source.length > textLengthMax) throw new ImportError({ kind: "yamlTooLarge" });
  const parser = await loadYaml();
  const text = withLineFeeds(source);
  // The parser's own check for repeated keys takes quadratic time.
  const all = parser.parseAllDocuments(text, { prettyErrors: false, uniqueKeys: false });
  const [error] = all.flatMap(({ errors }) => errors);
  if (error !== undefined) throw new ImportError({ kind: "yaml", detail: error.message }, lineAt(text, error.pos[0]));
  const [document, second] = all.filter(({ contents }) => contents !== null && contents.range[0] < contents.range[1]);
  if (second !== undefined) throw new ImportError({ kind: "severalDocuments" }, lineAt(text, second.range[0]));
  return document === undefined ? [] : new YamlReader(parser, text).read(document);
}

class YamlReader {
  readonly #parser: Parser;
  readonly #text: string;
  readonly #targets = new Map<Alias, Value | undefined>();
  readonly #settings: Setting[] = [];
  #expanded = 0;

  constructor(parser: Parser, text: string) {
    this.#parser = parser;
    this.#text = text;
  }

  read(document: Document): readonly Setting[] {
    const anchors = new Map<string, Value>();
    this.#parser.visit(document, {
      Node: (_, node) => {
        if (this.#parser.isAlias(node)) this.#targets.set(node, anchors.get(node.source));
        else if (node.anchor !== undefined) anchors.set(node.anchor, node);
      },
    });
    const root = this.#resolve(document.contents as Node, 0);
    if (!this.#parser.isMap(root)) throw this.#error({ kind: "notMapping" }, root);
    this.#addFields(this.#fields(root, 0), []);
    return this.#settings;
  }

  #addFields(fields: ReadonlyStringMap<Field>, parents: readonly ByteText[]): void {
    const { isMap, isScalar } = this.#parser;
    for (const [field, { key, value }] of fields) {
      const path = [...parents, this.#bytes(field, field, key)];
      const node = value === null ? undefined : this.#resolve(value, path.length);
      if (node === undefined || (isScalar(node) && node.value === null)) {
        throw this.#error({ kind: "nullValue", field }, key);
      }
      const inner = isMap(node) ? this.#fields(node, path.length) : undefined;
      if (inner !== undefined && inner.size > 0) this.#addFields(inner, path);
      else {
        const bytes =
          isScalar(node) && node.value instanceof Uint8Array
            ? fromBytes(node.value)
            : this.#bytes(isScalar(node) ? textOf(node) : this.#json(node, path.length), field, node);
        this.#settings.push({ path, value: bytes, isJson: !isScalar(node), line: () => this.#lineOf(key) });
      }
    }
  }

  /** A mapping's own fields override merged ones, and of those the first counts. */
  #fields(map: YAMLMap, depth: number): ReadonlyStringMap<Field> {
    const { isMap, isScalar, isSeq } = this.#parser;
    const fields = new StringMap<Field>();
    const own = new StringSet();
    for (const pair of map.items) {
      const key = this.#resolve((pair.key as Node | null) ?? map, depth);
      const value = pair.value as Node | null;
      if (!isScalar(key)) throw this.#error({ kind: "badName" }, key);
      const field = textOf(key);
      if (field !== "<<" || key.type !== "PLAIN") {
        if (own.has(field)) throw this.#error({ kind: "repeatedField", field }, key);
        own.add(field);
        fields.set(field, { key, value });
        continue;
      }
      const merged = this.#resolve(value ?? key, depth);
      for (const item of isSeq(merged) ? merged.items : [merged]) {
        const other = this.#resolve(item as Node, depth + 1);
        if (!isMap(other)) throw this.#error({ kind: "notMapping" }, key);
        for (const [name, each] of this.#fields(other, depth + 1)) if (!fields.has(name)) fields.set(name, each);
      }
    }
    return fields;
  }

  #json(unresolved: Node | null, depth: number): string {
    const { isMap, isSeq } = this.#parser;
    if (unresolved === null) return "null";
    const node = this.#resolve(unresolved, depth);
    if (isSeq(node)) return `[${node.items.map((item) => this.#json(item as Node, depth + 1)).join()}]`;
    if (isMap(node)) {
      const fields = [...this.#fields(node, depth)];
      return `{${fields.map(([name, { value }]) => `${JSON.stringify(name)}:${this.#json(value, depth + 1)}`).join()}}`;
    }
    const text = textOf(node);
    if (node.value === null || (/^(true|false)$/i.test(text) && typeof node.value === "boolean"))
      return String(node.value);
    // A number that JSON cannot write the same way, such as 0755, stays text.
    const isNumber = typeof node.value === "number" && /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/.test(text);
    return isNumber ? text : JSON.stringify(text);
  }

  /** Every node that is read passes here, so that aliases cannot expand without limit. */
  #resolve(node: Node, depth: number): Value {
    const target = this.#parser.isAlias(node) ? this.#targets.get(node) : node;
    if (target === undefined) throw this.#error({ kind: "unknownAlias", field: (node as Alias).source }, node);
    this.#expanded += nodeCost + (this.#parser.isScalar(target) ? textOf(target).length : 0);
    const expandedMax = expandedBase + expandedPerCharacter * this.#text.length;
    if (depth > depthMax || this.#expanded > expandedMax) throw this.#error({ kind: "expandsTooFar" }, node);
    const { tag = "!" } = target;
    if (tag !== "!" && !standardTags.test(tag)) throw this.#error({ kind: "unknownTag", field: tag }, target);
    if (
      tag.endsWith(":binary") &&
      !/^([A-Za-z\d+/]{4})*([A-Za-z\d+/]{2}==|[A-Za-z\d+/]{3}=)?$/.test(sourceOf(target))
    ) {
      throw this.#error({ kind: "notBase64", field: "!!binary" }, target);
    }
    return target;
  }

  #bytes(text: string, field: string, node: Node): ByteText {
    if (/\p{Surrogate}/u.test(text)) throw this.#error({ kind: "loneSurrogate", field }, node);
    return encodeText(text);
  }

  #lineOf({ range }: Node): number {
    return lineAt(this.#text, range?.[0] ?? 0);
  }

  #error(problem: ImportProblem, node: Node): ImportError {
    return new ImportError(problem, this.#lineOf(node));
  }
}

interface Field {
  readonly key: Node;
  readonly value: Node | null;
}

/** With quotes and escapes resolved, but not converted to a number or a boolean. */
function textOf({ source }: Scalar): string {
  return source ?? "";
}

function sourceOf(node: Value): string {
  return textOf(node as Scalar).replace(/\s/g, "");
}
