/**
 * The export format: JSON with one key per line, which people can read, compare and edit. Bytes that are not UTF-8 are
 * written in base64. `read-key-file.ts` reads it.
 */

import { type ByteText, decodeText } from "../basics/bytes.js";
import { formatId } from "../basics/format.js";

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

export function writeEntry({ key, value, lease }: Entry): string {
  const keyText = decodeText(key);
  const valueText = decodeText(value);
  return JSON.stringify({
    ...(keyText === undefined ? { keyBase64: btoa(key) } : { key: keyText }),
    ...(valueText === undefined ? { valueBase64: btoa(value) } : { value: valueText }),
    ...(lease === undefined ? {} : { lease: formatId(lease.id), ttl: lease.ttlSeconds }),
  });
}
