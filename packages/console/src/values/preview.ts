import { type ByteText, decodeText, toBytes } from "../basics/bytes.js";
import { editableText } from "./text-edit.js";

const previewBytes = 200;

/** The beginning of a value with its lines joined; undefined for a binary value. */
export function previewOf(value: ByteText): string | undefined {
  return editableText(value) === undefined ? undefined : joinLines(beginningOf(value) ?? "");
}

/** The beginning of a value as it is; undefined if the value is not UTF-8. */
export function beginningOf(value: ByteText): string | undefined {
  if (decodeText(value) === undefined) return undefined;
  // Decoding makes a new string, where a slice would keep the whole value in memory. `stream` drops half a character.
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  const head = decoder.decode(toBytes(value.slice(0, previewBytes)), { stream: true });
  return head + (value.length > previewBytes ? "…" : "");
}

/** Line breaks and indentation become a space. Other control characters stay, so that they can be shown. */
export function joinLines(text: string): string {
  return text.replace(/(\r?\n[ \t]*)+/g, " ");
}
