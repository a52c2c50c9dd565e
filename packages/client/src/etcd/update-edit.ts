/** Turns the result of an `update`'s callback into the bytes that are written. */

import { isUtf8 } from "node:buffer";
import { toBytes, toText } from "../keys.js";
import { type Codec, isJson, isPlain, withoutMark } from "./codec.js";
import { JsonEdit } from "./json-edit.js";
import { JsonMerge } from "./json-merge.js";
import { snapshotOf } from "./snapshot.js";

/** Turns one value into bytes, or throws. A promise also has what they are read as. */
export type Encoding = (value: unknown) => Uint8Array | Promise<{ readonly bytes: Uint8Array; readonly read: unknown }>;

/** The encoding of a value that replaces `stored`, which was read as `value`. Call it before the callback can change that. */
export function editOf(codec: Codec<unknown, unknown>, stored: Uint8Array, value: unknown): Encoding {
  const whole: Encoding = (next) => codec.encode(next);
  if (!isJson(codec) && (typeof value !== "string" || !isPlain(codec))) return whole;
  if (!isUtf8(stored)) return (next) => withoutReplacements(codec.encode(next));
  if (!isJson(codec)) return whole;
  const document = toText(stored);
  if (isPlain(codec) ? JSON.stringify(value) === document : !isValidJson(document)) return whole;
  const edit = new JsonEdit(document, value);
  return (next) => {
    const result = snapshotOf(next);
    const draft = edit.draft(result);
    if (isPlain(codec)) return toBytes(draft.document);
    const merge = new JsonMerge(edit, result, (candidate) => codec.decode(toBytes(candidate)));
    return merge.find(draft).then((merged) => ({ bytes: toBytes(merged.document), read: merged.value }));
  };
}

function withoutReplacements(bytes: Uint8Array): Uint8Array {
  if (!toText(bytes).includes("\ufffd")) return bytes;
  throw new TypeError("the stored value is not UTF-8, and its invalid bytes would be replaced; use the codec bytes");
}

/** A codec may write with `json` and still read an older format. */
function isValidJson(document: string): boolean {
  try {
    JSON.parse(withoutMark(document));
    return true;
  } catch {
    return false;
  }
}
