/** Turns the result of an `update`'s callback into the bytes that are written. */

import { isUtf8 } from "node:buffer";
import { toBytes, toText } from "../keys.js";
import { type Codec, isJson, isPlain, withoutMark } from "./codec.js";
import { JsonEdit } from "./json-edit.js";
import { JsonMerge } from "./json-merge.js";
import { toJson } from "./json-value.js";
import { type Snapshot, snapshotOf } from "./snapshot.js";

/** Turns one value into bytes, or throws. A promise also has what they are read as. */
export type Encoding = (value: unknown) => Uint8Array | Promise<Written>;

interface Written {
  readonly bytes: Uint8Array;
  readonly read: unknown;
}

/** The white space that `JSON.stringify`, `jq` and most editors write. */
interface Layout {
  readonly indent: string;
  readonly end: string;
}

/** The encoding of a value that replaces `stored`, which was read as `value`. Call it before the callback can change that. */
export function editOf(codec: Codec<unknown, unknown>, stored: Uint8Array, value: unknown): Encoding {
  const whole: Encoding = (next) => codec.encode(next);
  // A codec may write with `json` and still read an older format.
  if (!isJson(codec) || !isUtf8(stored)) return whole;
  const document = toText(stored);
  const layout = layoutOf(document);
  const isReadWhole = isWrittenAs(value, document, layout);
  if (isPlain(codec)) {
    if (isReadWhole) return (next) => toBytes(inLayout(next, layout));
    const seen = snapshotOf(value);
    return (next) => toBytes(new JsonEdit(document, seen, undefined).draft(snapshotOf(next)).document);
  }
  const merged = async (seen: Snapshot, parsed: unknown, next: unknown): Promise<Written> => {
    const [edit, result] = [new JsonEdit(document, seen, parsed), snapshotOf(next)];
    const merge = new JsonMerge(edit, result, (candidate) => codec.decode(toBytes(candidate)));
    const { document: text, value: read } = await merge.find(edit.draft(result));
    return { bytes: toBytes(text), read };
  };
  if (isReadWhole) {
    // Nothing is hidden, so the rare merge can do without the identity of the objects that the callback was given.
    return async (next) =>
      (await writtenWhole(codec, next, layout)) ??
      merged(snapshotOf(await codec.decode(toBytes(document))), parsedIfValid(document), next);
  }
  const parsed = parsedIfValid(document);
  if (parsed === undefined) return whole;
  const seen = snapshotOf(value);
  return (next) => merged(seen, parsed, next);
}

function layoutOf(document: string): Layout {
  return { indent: /^[[{]\n([ \t]+)/.exec(document)?.[1] ?? "", end: document.endsWith("\n") ? "\n" : "" };
}

function inLayout(value: unknown, { indent, end }: Layout): string {
  return toJson(value, [], indent) + end;
}

/** Whether the document has nothing but the value in that layout. Writing a new value whole then loses nothing. */
function isWrittenAs(value: unknown, document: string, { indent, end }: Layout): boolean {
  try {
    return JSON.stringify(value, null, indent) + end === document;
  } catch {
    return false;
  }
}

/** Undefined unless the schema reads the value back as it is. A merge then finds another form for it, or says what is wrong. */
async function writtenWhole(
  codec: Codec<unknown, unknown>,
  value: unknown,
  layout: Layout,
): Promise<Written | undefined> {
  try {
    const document = inLayout(value, layout);
    const bytes = toBytes(document);
    const read: unknown = await codec.decode(bytes.slice());
    return isWrittenAs(read, document, layout) ? { bytes, read } : undefined;
  } catch {
    return undefined;
  }
}

function parsedIfValid(document: string): unknown {
  try {
    return JSON.parse(withoutMark(document));
  } catch {
    return undefined;
  }
}
