/** A certificate with the fields that verification needs and `X509Certificate` does not expose. Source: RFC 5280 §4. */
import { X509Certificate } from "node:crypto";
import { addressText } from "../ip-address.js";
import { type DerElement, derElements, derTag, derValue } from "./der.js";

export interface Certificate {
  readonly x509: X509Certificate;
  /** The encoded names, in hex. */
  readonly issuer: string;
  readonly subject: string;
  readonly isVersion3: boolean;
  /** The signature uses MD5 or SHA-1. */
  readonly hasWeakSignature: boolean;
  /** Undefined without the basic constraints extension. */
  readonly isAuthority: boolean | undefined;
  /** How many intermediates may follow it in a chain. */
  readonly pathLengthMax: number;
  /** Its key usage, if it has one, allows signing certificates. */
  readonly maySignCertificates: boolean;
  /** The subject alternative names. */
  readonly names: readonly DerElement[];
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  readonly permittedNames: readonly DerElement[];
  readonly excludedNames: readonly DerElement[];
  /** It has an extension that must be obeyed and that `chainError` does not implement. */
  readonly hasUnhandledExtension: boolean;
}

/** Tags of a GeneralName. */
export const nameTag = { email: 0x81, dns: 0x82, uri: 0x86, ip: 0x87 } as const;

/** Encoded object ids, in hex. */
const extensionId = {
  keyUsage: "551d0f",
  alternativeNames: "551d11",
  basicConstraints: "551d13",
  nameConstraints: "551d1e",
  crlDistributionPoints: "551d1f",
  policies: "551d20",
  extendedKeyUsage: "551d25",
} as const;
const handledIds: ReadonlySet<string> = new Set(Object.values(extensionId));
const policyConstraintsId = "551d24";
/** RSA with SHA-256, -384 and -512, RSA-PSS, ECDSA with the same three, and Ed25519. */
const strongSignatureId = /^(?:2a864886f70d01010[abcd]|2a8648ce3d04030[234]|2b6570)$/;
const rsaPssId = "2a864886f70d01010a";
const sha2IdPrefix = "6086480165030402";
const versionTag = 0xa0;
const extensionsTag = 0xa3;
const certificateSignBit = 0x04;

/** Throws when `encoded`, DER or PEM, is no certificate. */
export function parseCertificate(encoded: Uint8Array | string): Certificate {
  const x509 = new X509Certificate(encoded);
  const [body, algorithm] = derElements(derValue(x509.raw, derTag.sequence));
  const fields = children(body);
  const version = fields[0]?.tag === versionTag ? children(fields.shift())[0]?.content[0] : 0;
  const [, , issuer, , subject] = fields;
  const extensions = children(children(fields.find(({ tag }) => tag === extensionsTag))[0]).map(readExtension);
  const extension = (id: string): DerElement | undefined => {
    const value = extensions.find((found) => found.id === id)?.value;
    return value && derElements(value)[0];
  };
  const basic = extension(extensionId.basicConstraints);
  const pathLength = children(basic).find(({ tag }) => tag === derTag.integer);
  const keyUsage = extension(extensionId.keyUsage)?.content.subarray(1) ?? new Uint8Array(0);
  const names = children(extension(extensionId.alternativeNames));
  const subtrees = (tag: number): DerElement[] =>
    children(children(extension(extensionId.nameConstraints)).find((list) => list.tag === tag)).flatMap((subtree) =>
      children(subtree).slice(0, 1),
    );
  return {
    x509,
    issuer: hex(issuer),
    subject: hex(subject),
    isVersion3: version === 2,
    hasWeakSignature: !isStrong(children(algorithm)),
    isAuthority: basic && children(basic).some(isTrue),
    pathLengthMax: pathLength === undefined ? Number.POSITIVE_INFINITY : Number.parseInt(hex(pathLength), 16),
    maySignCertificates: keyUsage.every((byte) => byte === 0) || ((keyUsage[0] ?? 0) & certificateSignBit) !== 0,
    names,
    dnsNames: names.filter(({ tag }) => tag === nameTag.dns).map(nameText),
    ipAddresses: names.filter(({ tag }) => tag === nameTag.ip).map(nameText),
    permittedNames: subtrees(0xa0),
    excludedNames: subtrees(0xa1),
    hasUnhandledExtension: extensions.some(
      ({ id, isCritical }) => id === policyConstraintsId || (isCritical && !handledIds.has(id)),
    ),
  };
}

/** The certificates of a PEM file. As in Go, text between the blocks is ignored; so are blocks that do not parse. */
export function parseCertificates(pem: string): readonly Certificate[] {
  const blocks = new Set(pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g));
  return [...blocks].flatMap((block) => {
    try {
      return [parseCertificate(block)];
    } catch {
      return [];
    }
  });
}

/** A GeneralName as text. */
export function nameText({ tag, content }: DerElement): string {
  const isAddress = tag === nameTag.ip && (content.length === 4 || content.length === 16);
  return isAddress ? addressText(content) : Buffer.from(content).toString(tag === nameTag.ip ? "hex" : "latin1");
}

function readExtension(extension: DerElement): { id: string; isCritical: boolean; value: Uint8Array | undefined } {
  const parts = children(extension);
  return { id: hex(parts[0]), isCritical: parts.some(isTrue), value: parts.at(-1)?.content };
}

function isStrong([id, parameters]: readonly DerElement[]): boolean {
  // RSA-PSS names its hash in its first parameter, and means SHA-1 when it names none.
  if (hex(id) === rsaPssId) return hex(children(parameters).find(({ tag }) => tag === 0xa0)).includes(sha2IdPrefix);
  return strongSignatureId.test(hex(id));
}

function isTrue({ tag, content }: DerElement): boolean {
  return tag === derTag.boolean && content[0] !== 0;
}

function children(element: DerElement | undefined): DerElement[] {
  return element === undefined ? [] : derElements(element.content);
}

function hex(element: DerElement | undefined): string {
  return Buffer.from(element?.content ?? []).toString("hex");
}
