/** The names under which a keyspace knows its stored keys. */

import { Buffer, isUtf8 } from "node:buffer";
import { toText } from "../keys.js";

/** A lone surrogate, which no UTF-8 decodes to. */
const binaryMark = "\ud800";

/** A key without the prefix. One that is not UTF-8 gets a name that no other key has, and that must not be shown. */
export function nameOf(key: Uint8Array, prefix: string): string {
  const text = toText(key);
  if (!text.includes("\ufffd") || isUtf8(key)) return text.slice(prefix.length);
  return binaryMark + Buffer.from(key).toString("latin1");
}

export function isBinaryName(name: string): boolean {
  return name.startsWith(binaryMark);
}
