/**
 * Issues X.509 certificates: those that a member makes for itself with `--auto-tls` and `--peer-auto-tls`, and those of
 * tests. It uses the schemas below `@peculiar/x509`, because that package needs a global `Reflect` polyfill, which a
 * library must not install in the program that embeds it.
 *
 * Source: etcd client/pkg/transport/listener.go SelfCert; RFC 5280 §4.
 */

import { createSign, generateKeyPairSync, randomBytes, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { canonicalAddress } from "@etcd-ts/grpc";
import { AsnConvert, OctetString } from "@peculiar/asn1-schema";
import * as x509 from "@peculiar/asn1-x509";

export interface DistinguishedName {
  readonly organization?: string;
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

/** Signs with ECDSA and SHA-512; the signature is in DER. */
export type Sign = (bytes: Uint8Array) => Uint8Array;

export interface IssuedCertificate {
  /** PEM. */
  readonly certificate: string;
  /** PEM, not encrypted. */
  readonly key: string;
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

/** Makes a key and a certificate for it, which the issuer signs, or else the key itself. */
export function issueCertificate(request: CertificateRequest, issuer?: Sign): IssuedCertificate {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-521" });
  const sign: Sign = (bytes) => createSign("sha512").update(bytes).sign(privateKey);
  // The first byte makes it a positive integer without leading zeros, as DER demands.
  const serial = Uint8Array.of(0x40, ...randomBytes(15));
  const body = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: serial.buffer,
    signature: ecdsaWithSha512,
    issuer: name(request.issuer),
    validity: new x509.Validity({
      notBefore: wholeSeconds(request.notBeforeMs),
      notAfter: wholeSeconds(request.notAfterMs),
    }),
    subject: name(request.subject),
    subjectPublicKeyInfo: AsnConvert.parse(
      publicKey.export({ type: "spki", format: "der" }),
      x509.SubjectPublicKeyInfo,
    ),
    extensions: extensions(request),
  });
  const signatureValue = Uint8Array.from((issuer ?? sign)(new Uint8Array(AsnConvert.serialize(body)))).buffer;
  const signed = new x509.Certificate({ tbsCertificate: body, signatureAlgorithm: ecdsaWithSha512, signatureValue });
  return {
    certificate: new X509Certificate(new Uint8Array(AsnConvert.serialize(signed))).toString(),
    key: privateKey.export({ type: "sec1", format: "pem" }).toString(),
    serial,
    sign,
  };
}

/** RFC 5280 §4.1.2.5.2 allows no fractions. */
function wholeSeconds(ms: number): Date {
  return new Date(ms - (ms % 1000));
}

function name({ organization, commonName }: DistinguishedName): x509.Name {
  const part = (type: string, utf8String: string | undefined): x509.RelativeDistinguishedName[] => {
    if (utf8String === undefined) return [];
    const value = new x509.AttributeValue({ utf8String });
    return [new x509.RelativeDistinguishedName([new x509.AttributeTypeAndValue({ type, value })])];
  };
  return new x509.Name([...part("2.5.4.10", organization), ...part("2.5.4.3", commonName)]);
}

function extensions({ keyUsages, roles, isAuthority, hosts }: CertificateRequest): x509.Extensions {
  const found = new x509.Extensions();
  const add = (extnID: string, value: object, critical = false): void => {
    found.push(new x509.Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) }));
  };
  const flags = keyUsages.reduce((sum, usage) => sum | keyUsageFlags[usage], 0);
  // The library misreads an IPv6 address that ends in dotted form.
  const names = hosts.map(
    (host) => new x509.GeneralName(isIP(host) === 0 ? { dNSName: host } : { iPAddress: canonicalAddress(host) }),
  );
  if (flags !== 0) add(x509.id_ce_keyUsage, new x509.KeyUsage(flags), true);
  if (roles.length > 0) add(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage(roles.map((role) => roleIds[role])));
  if (isAuthority) add(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: true }), true);
  if (names.length > 0) add(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(names));
  return found;
}
