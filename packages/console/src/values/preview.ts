import { type ByteText, toBytes } from "../basics/bytes.js";
import { editableText } from "./text-edit.js";

const previewBytes = 200;

/** The beginning of a value on one line; undefined for a binary value. */
export function previewOf(value: ByteText): string | undefined {
  if (editableText(value) === undefined) return undefined;
  // Decoding makes a new string, where a slice would keep the whole value in memory. `stream` drops half a character.
  const head = new TextDecoder().decode(toBytes(value.slice(0, previewBytes)), { stream: true });
  return head.replace(/\s+/g, " ") + (value.length > previewBytes ? "…" : "");
}
