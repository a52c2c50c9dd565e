/**
 * The export format: JSON with one key per line, which people can read, compare and edit. Bytes that are not UTF-8 are
 * written in base64. `read-key-file.ts` reads it.
 */

import { formatId } from "@etcd-ts/api";
import { type ByteText, decodeText } from "./bytes.js";

export interface Entry {
  readonly key: ByteText;
  readonly value: ByteText;
  readonly lease?: EntryLease | undefined;
}

export interface EntryLease {
  /** Decimal digits. */
  readonly id: string;
  /** The TTL that was granted; undefined when it is not known. */
  readonly ttlSeconds: number | undefined;
}

export const fileHead = '{"keys":[\n';
export const fileEnd = "\n]}\n";

/**
 * `JSON.stringify` leaves these characters as they are, but they steer a terminal or are lost in an editor. They are listed,
 * because Unicode's categories change with the runtime's version, and an export must not.
 */
const controls = /[\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g;

export function writeEntry({ key, value, lease }: Entry): string {
  const keyText = decodeText(key);
  const valueText = decodeText(value);
  const json = JSON.stringify({
    ...(keyText === undefined ? { keyBase64: btoa(key) } : { key: keyText }),
    ...(valueText === undefined ? { valueBase64: btoa(value) } : { value: valueText }),
    ...(lease === undefined ? {} : { lease: formatId(lease.id), ttl: lease.ttlSeconds }),
  });
  return json.replace(controls, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
