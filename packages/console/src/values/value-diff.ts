/** Compares two values byte by byte and chooses lines that show the difference. Different bytes always give changed lines. */

import { type ByteText, decodeText } from "../basics/bytes.js";
import { hexLine, hexLineBytes } from "./hex.js";
import { compactJson, formatJson } from "./json-text.js";
import type { KubernetesDecoder } from "./kubernetes-envelope.js";
import { type DiffLine, diffLines } from "./text-diff.js";
import { kindOf, type ValueKind } from "./value-kind.js";

export type DiffFormat = Exclude<ValueKind, "yaml">;

/** The formats in which two values can be compared, the most readable first. An empty value suits every format. */
export function diffFormats(before: ByteText, after: ByteText, decode: KubernetesDecoder): readonly DiffFormat[] {
  const values = [before, after].filter((value) => value !== "");
  const kinds = values.map(kindOf);
  if (kinds.every((kind) => kind === "kubernetes") && kubernetesDiffers(before, after, decode))
    return ["kubernetes", "bytes"];
  if (kinds.some((kind) => kind === "bytes" || kind === "kubernetes")) return ["bytes"];
  // Formatting would hide changes of whitespace, so only JSON that has none is formatted.
  const isCompactJson = kinds.every((kind) => kind === "json") && values.map(textOf).every((t) => compactJson(t) === t);
  return isCompactJson ? ["json", "text", "bytes"] : ["text", "bytes"];
}

/** `format` is one of `diffFormats(before, after)`. */
export function diffValues(
  before: ByteText,
  after: ByteText,
  format: DiffFormat,
  decode: KubernetesDecoder,
): readonly DiffLine[] {
  if (format === "bytes") return diffBytes(before, after);
  const objectText = (value: ByteText): string => (value === "" ? "" : (decode(value) ?? ""));
  const show = { kubernetes: objectText, json: (value: ByteText) => formatJson(textOf(value)), text: textOf }[format];
  const lines = diffLines(show(before), show(after));
  // An empty value has no lines, not one empty line.
  if (before === "") return lines.filter(({ kind }) => kind !== "removed");
  return after === "" ? lines.filter(({ kind }) => kind !== "added") : lines;
}

/** The lengths of the common prefix and of the common suffix, which do not overlap. */
export function commonEnds(a: string, b: string): { readonly prefix: number; readonly suffix: number } {
  const shorter = Math.min(a.length, b.length);
  let prefix = 0;
  while (prefix < shorter && a[prefix] === b[prefix]) prefix++;
  let suffix = 0;
  while (suffix < shorter - prefix && a[a.length - 1 - suffix] === b[b.length - 1 - suffix]) suffix++;
  return { prefix, suffix };
}

function textOf(value: ByteText): string {
  return decodeText(value) ?? "";
}

/** The decoded form leaves out some fields, and a damaged object has none. */
function kubernetesDiffers(before: ByteText, after: ByteText, decode: KubernetesDecoder): boolean {
  const texts = [before, after].map((value) => (value === "" ? "" : decode(value)));
  return !texts.includes(undefined) && texts[0] !== texts[1];
}

/** Hex dumps compared at equal offsets. A common suffix counts as unchanged, even though an insertion has moved it. */
function diffBytes(before: ByteText, after: ByteText): readonly DiffLine[] {
  const longer = Math.max(before.length, after.length);
  const changedEnd = longer - commonEnds(before, after).suffix;
  const lines: DiffLine[] = [];
  const add = (kind: DiffLine["kind"], value: ByteText, at: number): void => {
    if (at < value.length) lines.push({ kind, text: hexLine(value, at), before: undefined, after: undefined });
  };
  for (let at = 0; at < longer; at += hexLineBytes) {
    if (at >= changedEnd || before.slice(at, at + hexLineBytes) === after.slice(at, at + hexLineBytes)) {
      add("same", after, at);
    } else {
      add("removed", before, at);
      add("added", after, at);
    }
  }
  return lines;
}
