/** A certificate with the fields that verification needs and `X509Certificate` does not expose. Source: RFC 5280 §4. */
import { X509Certificate } from "node:crypto";
import { addressText } from "../ip-address.js";
import { children, type DerElement, derElements, derTag, derValue, hex, limitOf } from "./der.js";
import type { Policies } from "./policies.js";

export interface Certificate {
  readonly x509: X509Certificate;
  /** The encoded names, in hex. */
  readonly issuer: string;
  readonly subject: string;
  readonly isVersion3: boolean;
  /** Go does not verify the signature's algorithm: MD5, SHA-1 and SHA-224, for example. */
  readonly hasWeakSignature: boolean;
  /** Undefined without the basic constraints extension. */
  readonly isAuthority: boolean | undefined;
  /** How many intermediates may follow it in a chain. */
  readonly pathLengthMax: number;
  /** Its key usage, if it has one, allows signing certificates. */
  readonly maySignCertificates: boolean;
  /** Its extended key usages: encoded object ids, in hex. */
  readonly roleIds: readonly string[];
  /** The subject alternative names. */
  readonly names: readonly DerElement[];
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  readonly permittedNames: readonly DerElement[];
  readonly excludedNames: readonly DerElement[];
  readonly policies: Policies;
  /** Why Go would not parse the certificate, although OpenSSL does; undefined when it would. */
  readonly malformation: string | undefined;
  /** It has an extension that must be obeyed and that `chainError` does not implement. */
  readonly hasUnhandledExtension: boolean;
}

/** Tags of a GeneralName. */
export const nameTag = { email: 0x81, dns: 0x82, uri: 0x86, ip: 0x87, directory: 0xa4 } as const;

/** Encoded object ids, in hex. */
const extensionId = {
  keyUsage: "551d0f",
  alternativeNames: "551d11",
  basicConstraints: "551d13",
  nameConstraints: "551d1e",
  crlDistributionPoints: "551d1f",
  policies: "551d20",
  policyMappings: "551d21",
  policyConstraints: "551d24",
  extendedKeyUsage: "551d25",
  inhibitAnyPolicy: "551d36",
} as const;
const handledIds: ReadonlySet<string> = new Set(Object.values(extensionId));
/** The kinds of names that Go can constrain. */
const constrainedTags: ReadonlySet<number> = new Set([nameTag.email, nameTag.dns, nameTag.uri, nameTag.ip]);
/** RSA with SHA-256, -384 and -512, RSA-PSS, ECDSA with the same three, and Ed25519. */
const strongSignatureId = /^(?:2a864886f70d01010[abcd]|2a8648ce3d04030[234]|2b6570)$/;
const rsaPssId = "2a864886f70d01010a";
const sha2Bytes: Readonly<Record<string, number>> = {
  "608648016503040201": 32,
  "608648016503040202": 48,
  "608648016503040203": 64,
};
const versionTag = 0xa0;
const extensionsTag = 0xa3;
const certificateSignBit = 0x04;

/** Throws when `encoded`, DER bytes or PEM text, is not a certificate. */
export function parseCertificate(encoded: Uint8Array | string): Certificate {
  const x509 = new X509Certificate(typeof encoded === "string" ? encoded : pemOf(encoded));
  const [body, algorithm] = derElements(derValue(x509.raw, derTag.sequence));
  const fields = children(body);
  const version = fields[0]?.tag === versionTag ? limitOf(children(fields.shift())[0]) : 0;
  const [serial, , issuer, , subject] = fields;
  const extensionList = version === 2 ? fields.find(({ tag }) => tag === extensionsTag) : undefined;
  const extensions = children(children(extensionList)[0]).map(readExtension);
  let isMalformed = hasDuplicates(extensions.map(({ id }) => id));
  const extension = (id: string, tag: number = derTag.sequence): DerElement | undefined => {
    const value = extensions.find((found) => found.id === id)?.value;
    const element = value && derElements(value)[0];
    if (value !== undefined && element?.tag !== tag) isMalformed = true;
    return element?.tag === tag ? element : undefined;
  };
  const basic = extension(extensionId.basicConstraints);
  const pathLengthMax = limitOf(children(basic).find(({ tag }) => tag === derTag.integer));
  const keyUsage = extension(extensionId.keyUsage, derTag.bitString)?.content.subarray(1) ?? new Uint8Array(0);
  const roleIds = children(extension(extensionId.extendedKeyUsage)).map(hex);
  const policies = readPolicies(extension);
  const names = children(extension(extensionId.alternativeNames));
  const nameConstraints = extension(extensionId.nameConstraints);
  const subtrees = (tag: number): DerElement[] =>
    children(children(nameConstraints).find((list) => list.tag === tag)).flatMap((subtree) =>
      children(subtree).slice(0, 1),
    );
  const [permittedNames, excludedNames] = [subtrees(0xa0), subtrees(0xa1)];
  const allSubtrees = [...permittedNames, ...excludedNames];
  const isHandled = (id: string): boolean => {
    if (id === extensionId.nameConstraints) return allSubtrees.every(({ tag }) => constrainedTags.has(tag));
    if (id === extensionId.alternativeNames) return names.some(({ tag }) => constrainedTags.has(tag));
    return handledIds.has(id);
  };
  const malformations = {
    "invalid version": version < 0 || version > 2,
    "negative serial number": limitOf(serial) < 0,
    "malformed or duplicate extension": isMalformed || pathLengthMax < 0,
    "malformed subject alternative name": !names.every(isWellFormedName),
    "empty name constraints extension": nameConstraints !== undefined && allSubtrees.length === 0,
    "malformed name constraint": !allSubtrees.every(isWellFormedSubtree),
    "invalid certificate policies": hasDuplicates(policies.ids),
  };
  return {
    x509,
    issuer: hex(issuer),
    subject: hex(subject),
    isVersion3: version === 2,
    hasWeakSignature: !isStrong(children(algorithm)),
    isAuthority: basic && children(basic).some(isTrue),
    pathLengthMax,
    maySignCertificates: keyUsage.every((byte) => byte === 0) || ((keyUsage[0] ?? 0) & certificateSignBit) !== 0,
    names,
    dnsNames: names.filter(({ tag }) => tag === nameTag.dns).map(nameText),
    ipAddresses: names.filter(({ tag }) => tag === nameTag.ip).map(nameText),
    permittedNames,
    excludedNames,
    roleIds,
    policies,
    malformation: Object.entries(malformations).find(([, applies]) => applies)?.[0],
    hasUnhandledExtension: extensions.some(({ id, isCritical }) => isCritical && !isHandled(id)),
  };
}

function readPolicies(extension: (id: string, tag?: number) => DerElement | undefined): Policies {
  const policyConstraints = children(extension(extensionId.policyConstraints));
  return {
    ids: children(extension(extensionId.policies)).map((policy) => hex(children(policy)[0])),
    mappings: children(extension(extensionId.policyMappings))
      .map(children)
      .map(([from, to]) => ({ issuerId: hex(from), subjectId: hex(to) })),
    requireExplicitAfter: limitOf(policyConstraints.find(({ tag }) => tag === 0x80)),
    inhibitMappingAfter: limitOf(policyConstraints.find(({ tag }) => tag === 0x81)),
    inhibitAnyAfter: limitOf(extension(extensionId.inhibitAnyPolicy, derTag.integer)),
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

/**
 * `X509Certificate` searches its input for PEM text before it tries DER. Given DER, it would return a certificate that the
 * presenter has embedded in a field of its own, in place of the one whose key the handshake has proved.
 */
function pemOf(der: Uint8Array): string {
  const lines = Buffer.from(der)
    .toString("base64")
    .replace(/.{64}(?=.)/g, "$&\n");
  return `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`;
}

function readExtension(extension: DerElement): { id: string; isCritical: boolean; value: Uint8Array | undefined } {
  const parts = children(extension);
  return { id: hex(parts[0]), isCritical: parts.some(isTrue), value: parts.at(-1)?.content };
}

function isStrong([id, parameters]: readonly DerElement[]): boolean {
  if (hex(id) !== rsaPssId) return strongSignatureId.test(hex(id));
  // The parameters are the hash, the mask function with its hash, and the salt length. Absent ones mean SHA-1.
  const [hash, mask, salt] = [0xa0, 0xa1, 0xa2].map((wanted) => children(parameters).find(({ tag }) => tag === wanted));
  const hashId = hex(children(children(hash)[0])[0]);
  return hex(mask).includes(hashId) && limitOf(children(salt)[0]) === sha2Bytes[hashId];
}

function isWellFormedName({ tag, content }: DerElement): boolean {
  if (tag === nameTag.ip) return content.length === 4 || content.length === 16;
  if (!constrainedTags.has(tag)) return true;
  const text = nameText({ tag, content });
  return content.every((byte) => byte < 0x80) && !(tag === nameTag.uri && /\p{Cc}|^[^/]*\/\/[^/?#]* /u.test(text));
}

/** A range of addresses is a network and a mask without holes. */
function isWellFormedSubtree({ tag, content }: DerElement): boolean {
  if (tag !== nameTag.ip) return isWellFormedName({ tag, content });
  const mask = Array.from(content.subarray(content.length / 2), (byte) => byte.toString(2).padStart(8, "0"));
  return (content.length === 8 || content.length === 32) && !mask.join("").includes("01");
}

function hasDuplicates(ids: readonly string[]): boolean {
  return new Set(ids).size < ids.length;
}

function isTrue({ tag, content }: DerElement): boolean {
  return tag === derTag.boolean && content[0] !== 0;
}
