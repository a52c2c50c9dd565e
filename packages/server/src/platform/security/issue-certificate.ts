/**
 * Issues X.509 certificates and revocation lists: for `--auto-tls` and `--peer-auto-tls`, for `etcdutl cert`, and for
 * tests. It uses the schemas below `@peculiar/x509`, because that package needs a global `Reflect` polyfill, which a
 * library must not install in the program that embeds it.
 *
 * Source: etcd client/pkg/transport/listener.go SelfCert; RFC 5280 §4 and §5.
 */

import { createHash, createSign, generateKeyPairSync, type KeyObject, randomBytes, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { canonicalAddress } from "@etcd-ts/grpc";
import { AsnConvert, OctetString } from "@peculiar/asn1-schema";
import * as x509 from "@peculiar/asn1-x509";

export interface DistinguishedName {
  readonly organization?: string;
  readonly unit?: string;
  readonly commonName?: string;
}

export interface CertificateRequest {
  readonly issuer: DistinguishedName;
  readonly subject: DistinguishedName;
  /** Milliseconds since the Unix epoch. */
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** Host names and IP addresses. */
  readonly hosts: readonly string[];
  readonly isAuthority: boolean;
  /** An empty list allows any usage. */
  readonly keyUsages: readonly (keyof typeof keyUsageFlags)[];
  /** An empty list allows any role. */
  readonly roles: readonly (keyof typeof roleIds)[];
}

/** Signs with ECDSA, and for `issueCertificate` with SHA-512. The signature is in DER. */
export type Sign = (bytes: Uint8Array) => Uint8Array;

export interface KeyPair {
  /** PEM. */
  readonly certificate: string;
  /** PEM, not encrypted. */
  readonly key: string;
}

export interface Revocation {
  readonly serial: Uint8Array;
  readonly revokedMs: number;
}

export interface IssuedCertificate extends KeyPair {
  /** 16 bytes. */
  readonly serial: Uint8Array;
  /** Signs with the key. */
  readonly sign: Sign;
}

const keyUsageFlags = {
  digitalSignature: 1,
  keyEncipherment: 4,
  certificateSignature: 32,
  revocationListSignature: 64,
} as const;
const roleIds = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" } as const;
const ecdsaWithSha512 = new x509.AlgorithmIdentifier({ algorithm: "1.2.840.10045.4.3.4" });
const ecdsaWithSha256 = new x509.AlgorithmIdentifier({ algorithm: "1.2.840.10045.4.3.2" });

/** What a certificate or a list needs of its issuer. */
interface Signer {
  readonly name: x509.Name;
  readonly algorithm: x509.AlgorithmIdentifier;
  readonly sign: Sign;
}

/** Makes a key on P-521, as etcd does, and a certificate for it, which the issuer signs, or else the key itself. */
export function issueCertificate(request: CertificateRequest, issuer?: Sign): IssuedCertificate {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-521" });
  const sign: Sign = (bytes) => createSign("sha512").update(bytes).sign(privateKey);
  const signer = { name: name(request.issuer), algorithm: ecdsaWithSha512, sign: issuer ?? sign };
  const key = privateKey.export({ type: "sec1", format: "pem" }).toString();
  return { ...certify(request, keyInfoOf(publicKey), signer, []), key, sign };
}

/**
 * Makes a key and a certificate that other programs accept too: browsers refuse P-521, and Python requires key
 * identifiers. `authority` must come from this function. Without it, the certificate is self-signed.
 */
export function issuePortableCertificate(
  request: Omit<CertificateRequest, "issuer">,
  authority?: KeyPair,
): Omit<IssuedCertificate, "sign"> {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const key = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
  const keyInfo = keyInfoOf(publicKey);
  const issuer = authority ? bodyOf(authority) : { subject: name(request.subject), subjectPublicKeyInfo: keyInfo };
  const identifiers = [
    extension(x509.id_ce_subjectKeyIdentifier, new x509.SubjectKeyIdentifier(keyIdOf(keyInfo))),
    authorityKeyId(issuer.subjectPublicKeyInfo),
  ];
  return { ...certify(request, keyInfo, portableSigner(issuer.subject, authority?.key ?? key), identifiers), key };
}

/** Returns a list of version 2 in DER, which is valid for as long as its authority. `number` must grow with each list. */
export function issueRevocationList(
  list: { readonly number: number; readonly nowMs: number; readonly revoked: readonly Revocation[] },
  authority: KeyPair,
): Uint8Array {
  const issuer = bodyOf(authority);
  const signer = portableSigner(issuer.subject, authority.key);
  const entries = list.revoked.map(
    ({ serial, revokedMs }) =>
      new x509.RevokedCertificate({
        userCertificate: Uint8Array.from(serial).buffer,
        revocationDate: new x509.Time(wholeSeconds(revokedMs)),
      }),
  );
  const tbsCertList = new x509.TBSCertList({
    version: x509.Version.v2,
    signature: signer.algorithm,
    issuer: signer.name,
    thisUpdate: new x509.Time(wholeSeconds(list.nowMs)),
    nextUpdate: issuer.validity.notAfter,
    // An empty sequence is not allowed.
    ...(entries.length > 0 && { revokedCertificates: entries }),
    crlExtensions: [
      authorityKeyId(issuer.subjectPublicKeyInfo),
      extension(x509.id_ce_cRLNumber, new x509.CRLNumber(list.number)),
    ],
  });
  const signature = signatureOf(tbsCertList, signer);
  return encode(new x509.CertificateList({ tbsCertList, signatureAlgorithm: signer.algorithm, signature }));
}

function certify(
  request: Omit<CertificateRequest, "issuer">,
  subjectPublicKeyInfo: x509.SubjectPublicKeyInfo,
  signer: Signer,
  identifiers: readonly x509.Extension[],
): Pick<IssuedCertificate, "certificate" | "serial"> {
  // The first byte makes it a positive integer without leading zeros, as DER demands.
  const serial = Uint8Array.of(0x40, ...randomBytes(15));
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: serial.buffer,
    signature: signer.algorithm,
    issuer: signer.name,
    validity: new x509.Validity({
      notBefore: wholeSeconds(request.notBeforeMs),
      notAfter: wholeSeconds(request.notAfterMs),
    }),
    subject: name(request.subject),
    subjectPublicKeyInfo,
    extensions: new x509.Extensions([...extensions(request), ...identifiers]),
  });
  const signatureValue = signatureOf(tbsCertificate, signer);
  const signed = new x509.Certificate({ tbsCertificate, signatureAlgorithm: signer.algorithm, signatureValue });
  return { certificate: new X509Certificate(encode(signed)).toString(), serial };
}

function encode(value: object): Uint8Array {
  return new Uint8Array(AsnConvert.serialize(value));
}

function signatureOf(body: object, { sign }: Signer): ArrayBuffer {
  return Uint8Array.from(sign(encode(body))).buffer;
}

function portableSigner(subject: x509.Name, key: string): Signer {
  return { name: subject, algorithm: ecdsaWithSha256, sign: (bytes) => createSign("sha256").update(bytes).sign(key) };
}

function bodyOf({ certificate }: KeyPair): x509.TBSCertificate {
  return AsnConvert.parse(new X509Certificate(certificate).raw, x509.Certificate).tbsCertificate;
}

function keyInfoOf(publicKey: KeyObject): x509.SubjectPublicKeyInfo {
  return AsnConvert.parse(publicKey.export({ type: "spki", format: "der" }), x509.SubjectPublicKeyInfo);
}

/** Source: RFC 7093 §2, method 1. */
function keyIdOf({ subjectPublicKey }: x509.SubjectPublicKeyInfo): Uint8Array {
  return Uint8Array.from(createHash("sha256").update(new Uint8Array(subjectPublicKey)).digest().subarray(0, 20));
}

function authorityKeyId(keyInfo: x509.SubjectPublicKeyInfo): x509.Extension {
  const keyIdentifier = new x509.KeyIdentifier(keyIdOf(keyInfo));
  return extension(x509.id_ce_authorityKeyIdentifier, new x509.AuthorityKeyIdentifier({ keyIdentifier }));
}

function extension(extnID: string, value: object, critical = false): x509.Extension {
  return new x509.Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) });
}

/** RFC 5280 §4.1.2.5.2 allows no fractions. */
function wholeSeconds(ms: number): Date {
  return new Date(ms - (ms % 1000));
}

function name({ organization, unit, commonName }: DistinguishedName): x509.Name {
  const part = (type: string, utf8String: string | undefined): x509.RelativeDistinguishedName[] => {
    if (utf8String === undefined) return [];
    const value = new x509.AttributeValue({ utf8String });
    return [new x509.RelativeDistinguishedName([new x509.AttributeTypeAndValue({ type, value })])];
  };
  return new x509.Name([...part("2.5.4.10", organization), ...part("2.5.4.11", unit), ...part("2.5.4.3", commonName)]);
}

function extensions({ keyUsages, roles, isAuthority, hosts }: Omit<CertificateRequest, "issuer">): x509.Extension[] {
  const found: x509.Extension[] = [];
  const add = (extnID: string, value: object, critical = false): void => {
    found.push(extension(extnID, value, critical));
  };
  const flags = keyUsages.reduce((sum, usage) => sum | keyUsageFlags[usage], 0);
  // The library misreads an IPv6 address that ends in dotted form, and a certificate has no place for a zone.
  const addressOf = (host: string): string => canonicalAddress(host).replace(/%.*/, "");
  const names = hosts.map(
    (host) => new x509.GeneralName(isIP(host) === 0 ? { dNSName: host } : { iPAddress: addressOf(host) }),
  );
  if (flags !== 0) add(x509.id_ce_keyUsage, new x509.KeyUsage(flags), true);
  if (roles.length > 0) add(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage(roles.map((role) => roleIds[role])));
  if (isAuthority) add(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: true }), true);
  if (names.length > 0) add(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(names));
  return found;
}
