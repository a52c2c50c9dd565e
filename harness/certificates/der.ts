/**
 * Writes DER, for the unusual and malformed certificates and revocation lists of tests.
 *
 * Source: ITU-T X.690; RFC 5280 §4.
 */

import { encodeUtf8 } from "@etcd-ts/api";

export const derTag = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  null: 0x05,
  objectId: 0x06,
  utf8String: 0x0c,
  printableString: 0x13,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
} as const;

/** One element: tag, length, and its parts one after the other. */
export function der(tag: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  const header = length < 0x80 ? [tag, length] : [tag, 0x80 | bytesOf(length).length, ...bytesOf(length)];
  const element = new Uint8Array(header.length + length);
  element.set(header);
  let at = header.length;
  for (const part of parts) {
    element.set(part, at);
    at += part.length;
  }
  return element;
}

/** A non-negative integer of any size from its big-endian bytes. */
export function derInteger(bigEndian: Uint8Array): Uint8Array {
  const digits = withoutLeadingZeros(bigEndian);
  const isNegative = ((digits[0] ?? 0) & 0x80) !== 0;
  return der(derTag.integer, new Uint8Array(isNegative || digits.length === 0 ? 1 : 0), digits);
}

/** An object id in dotted notation. */
export function derObjectId(dotted: string): Uint8Array {
  const [first = 0, second = 0, ...rest] = dotted.split(".").map(Number);
  const bytes = [first * 40 + second];
  for (const arc of rest) {
    const groups = [arc & 0x7f];
    for (let left = Math.floor(arc / 128); left > 0; left = Math.floor(left / 128))
      groups.unshift(0x80 | (left & 0x7f));
    bytes.push(...groups);
  }
  return der(derTag.objectId, Uint8Array.from(bytes));
}

function withoutLeadingZeros(bytes: Uint8Array): Uint8Array {
  let at = 0;
  while (bytes[at] === 0) at++;
  return bytes.subarray(at);
}

function bytesOf(length: number): number[] {
  const bytes: number[] = [];
  for (let left = length; left > 0; left = Math.floor(left / 256)) bytes.unshift(left % 256);
  return bytes;
}

export const ecdsaWithSha512: Uint8Array = der(derTag.sequence, derObjectId("1.2.840.10045.4.3.4"));

/** The body with its signature, as certificates and revocation lists are signed. */
export function derSigned(body: Uint8Array, sign: (bytes: Uint8Array) => Uint8Array): Uint8Array {
  return der(derTag.sequence, body, ecdsaWithSha512, der(derTag.bitString, new Uint8Array(1), sign(body)));
}

export function derName({ organization, commonName }: { organization?: string; commonName?: string }): Uint8Array {
  return der(
    derTag.sequence,
    ...(organization === undefined ? [] : [nameAttribute("2.5.4.10", organization)]),
    ...(commonName === undefined ? [] : [nameAttribute("2.5.4.3", commonName)]),
  );
}

function nameAttribute(id: string, text: string): Uint8Array {
  return der(derTag.set, der(derTag.sequence, derObjectId(id), der(derTag.utf8String, encodeUtf8(text))));
}

/**
 * Milliseconds since the Unix epoch: two digits of the year until 2049, four from then on. Source: RFC 5280 §4.1.2.5.
 */
export function derTime(ms: number): Uint8Array {
  const digits = new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, "");
  const isUtcTime = Number(digits.slice(0, 4)) < 2050;
  return der(isUtcTime ? derTag.utcTime : derTag.generalizedTime, encodeUtf8(isUtcTime ? digits.slice(2) : digits));
}

/** Encodes a revocation list without a signature. */
export function derRevocationList(version: number, ...serials: readonly Uint8Array[]): Uint8Array {
  const time = der(derTag.utcTime, new TextEncoder().encode("260101000000Z"));
  const rows = serials.map((serial) => der(derTag.sequence, derInteger(serial), time));
  const body = der(
    derTag.sequence,
    derInteger(Uint8Array.of(version)),
    der(derTag.sequence),
    der(derTag.sequence),
    time,
    time,
    ...(rows.length === 0 ? [] : [der(derTag.sequence, ...rows)]),
  );
  return der(derTag.sequence, body, der(derTag.sequence), der(derTag.bitString));
}
