/** Turns the result of an `update`'s callback into the bytes that are written. */

import { isUtf8 } from "node:buffer";
import { toBytes, toText } from "../keys.js";
import { type Codec, isJson, isPlain, withoutMark } from "./codec.js";
import { JsonEdit } from "./json-edit.js";
import { JsonMerge } from "./json-merge.js";
import { toJson } from "./json-value.js";
import { snapshotOf } from "./snapshot.js";

/** Turns one value into bytes, or throws. A promise also has what they are read as. */
export type Encoding = (value: unknown) => Uint8Array | Promise<Written>;

interface Written {
  readonly bytes: Uint8Array;
  readonly read: unknown;
}

/** The encoding of a value that replaces `stored`, which was read as `value`. Call it before the callback can change that. */
export function editOf(codec: Codec<unknown, unknown>, stored: Uint8Array, value: unknown): Encoding {
  const whole: Encoding = (next) => codec.encode(next);
  if (!isJson(codec) && (typeof value !== "string" || !isPlain(codec))) return whole;
  if (!isUtf8(stored)) return (next) => withoutReplacements(codec.encode(next));
  if (!isJson(codec)) return whole;
  const document = toText(stored);
  const isReadWhole = isWrittenAs(value, document);
  if (isPlain(codec)) {
    if (isReadWhole) return whole;
    const seen = snapshotOf(value);
    return (next) => toBytes(new JsonEdit(document, seen, undefined).draft(snapshotOf(next)).document);
  }
  // A codec may write with `json` and still read an older format.
  const parsed = isReadWhole ? undefined : parsedIfValid(document);
  if (!isReadWhole && parsed === undefined) return whole;
  const seen = snapshotOf(value);
  const merged = async (next: unknown): Promise<Written> => {
    const [edit, result] = [new JsonEdit(document, seen, parsed ?? parsedIfValid(document)), snapshotOf(next)];
    const merge = new JsonMerge(edit, result, (candidate) => codec.decode(toBytes(candidate)));
    const { document: text, value: read } = await merge.find(edit.draft(result));
    return { bytes: toBytes(text), read };
  };
  return isReadWhole ? async (next) => (await writtenWhole(codec, next)) ?? merged(next) : merged;
}

/** Whether the document has nothing that the value lacks, not even white space. Writing a new value whole then loses nothing. */
function isWrittenAs(value: unknown, document: string): boolean {
  try {
    return JSON.stringify(value) === document;
  } catch {
    return false;
  }
}

/** Undefined unless the schema reads the value back as it is. A merge then finds another form for it, or says what is wrong. */
async function writtenWhole(codec: Codec<unknown, unknown>, value: unknown): Promise<Written | undefined> {
  try {
    const document = toJson(value);
    const bytes = toBytes(document);
    const read: unknown = await codec.decode(bytes.slice());
    return isWrittenAs(read, document) ? { bytes, read } : undefined;
  } catch {
    return undefined;
  }
}

function withoutReplacements(bytes: Uint8Array): Uint8Array {
  if (!toText(bytes).includes("\ufffd")) return bytes;
  throw new TypeError("the stored value is not UTF-8, and its invalid bytes would be replaced; use the codec bytes");
}

function parsedIfValid(document: string): unknown {
  try {
    return JSON.parse(withoutMark(document));
  } catch {
    return undefined;
  }
}
