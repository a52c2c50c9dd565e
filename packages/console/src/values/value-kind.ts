/** What a value seems to be, and its text for people. */

import { type ByteText, decodeText } from "../basics/bytes.js";
import { isJson } from "./json-text.js";
import { isKubernetes } from "./kubernetes-envelope.js";

export type ValueKind = "json" | "yaml" | "text" | "kubernetes" | "bytes";

/** Whether a text holds control characters that no text has. */
export function hasControls(text: string): boolean {
  return /[^\P{Cc}\t\n\r]/u.test(text);
}

export function kindOf(value: ByteText): ValueKind {
  if (isKubernetes(value)) return "kubernetes";
  const text = decodeText(value);
  if (text === undefined || hasControls(text)) return "bytes";
  if (/^\s*[[{]/.test(text) && isJson(text)) return "json";
  return isYaml(text) ? "yaml" : "text";
}

/** Several lines, most of them `name: value`, list entries or comments. */
export function isYaml(text: string): boolean {
  const lines = text
    .slice(0, 4000)
    .split("\n")
    .filter((line) => line.trim() !== "");
  const typical = lines.filter((line) => /^\s*(- |#|---|(- )?[\w."'/-]+:(\s|$))/.test(line));
  return lines.length > 1 && /^\s*(- )?[\w."'/-]+:(\s|$)/m.test(text) && typical.length * 4 >= lines.length * 3;
}
