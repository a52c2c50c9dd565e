/**
 * Certificate revocation lists, of which only the serial numbers count, as in etcd: issuer and dates are not looked at.
 */

import { derElements, derValue } from "@etcd-ts/grpc";

const derTag = { integer: 0x02, sequence: 0x30 } as const;
const hexOfByte = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

/** The serial numbers on a list, or the error that every client gets because the list cannot be used. */
export type RevocationList = ReadonlySet<string> | string;

export function parseRevocationList(bytes: Uint8Array): RevocationList {
  try {
    return revokedSerials(bytes) ?? "x509: unsupported crl version";
  } catch {
    return "x509: malformed crl";
  }
}

/**
 * Serial numbers on a list in DER, of version 2 as Go demands, as lower-case hex without leading zeros; undefined for
 * another version. Throws `RangeError` when it is no list. Source: RFC 5280 §5.1; etcd
 * client/pkg/transport/listener_tls.go checkCRL.
 */
export function revokedSerials(list: Uint8Array): ReadonlySet<string> | undefined {
  const [version, ...fields] = derElements(derValue(derValue(list, derTag.sequence), derTag.sequence));
  if (version?.tag !== derTag.integer || version.content[0] !== 1) return undefined;
  // The sequences are the signature algorithm, the issuer and, unless it is empty, the list.
  const [, issuer, entries] = fields.filter(({ tag }) => tag === derTag.sequence);
  if (issuer === undefined) throw new RangeError("a revocation list has no issuer");
  const revoked = entries === undefined ? [] : derElements(entries.content);
  return new Set(revoked.map(({ content }) => serialText(derValue(content, derTag.integer))));
}

/** A serial number's bytes as lower-case hex without leading zeros. */
function serialText(bigEndian: Uint8Array): string {
  const digits: string[] = [];
  for (const byte of bigEndian) if (byte !== 0 || digits.length > 0) digits.push(hexOfByte[byte] as string);
  return digits.join("");
}
