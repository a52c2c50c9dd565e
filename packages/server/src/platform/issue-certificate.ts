/** Makes keys and the certificates for them. */

import { createSign, generateKeyPairSync, type KeyObject, randomBytes } from "node:crypto";
import { isIP } from "node:net";
import { addressBytes } from "@etcd-ts/grpc/internal";
import { type CertificateFacts, encodeCertificate, type Sign } from "../tls/certificate.js";

export interface CertificateRequest
  extends Omit<CertificateFacts, "dnsNames" | "ipAddresses" | "publicKey" | "serial"> {
  /** Names and IP addresses it is good for. */
  readonly hosts: readonly string[];
}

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

/** A new key, and a certificate for it that is signed by the issuer's; without one, by itself. */
export function issueCertificate(request: CertificateRequest, issuer?: Sign): IssuedCertificate {
  const { hosts, ...facts } = request;
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-521" });
  const sign = signer(privateKey);
  const serial = randomBytes(16);
  const bytes = encodeCertificate(
    {
      ...facts,
      serial,
      dnsNames: hosts.filter((host) => isIP(host) === 0),
      ipAddresses: hosts.flatMap((host) => addressBytes(host) ?? []),
      publicKey: publicKey.export({ type: "spki", format: "der" }),
    },
    issuer ?? sign,
  );
  const base64 = Buffer.from(bytes)
    .toString("base64")
    .replace(/.{64}(?=.)/g, "$&\n");
  return {
    certificate: `-----BEGIN CERTIFICATE-----\n${base64}\n-----END CERTIFICATE-----\n`,
    key: privateKey.export({ type: "sec1", format: "pem" }).toString(),
    serial,
    sign,
  };
}

function signer(key: KeyObject): Sign {
  return (bytes) => createSign("sha512").update(bytes).sign(key);
}
