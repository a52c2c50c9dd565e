/** Describes the certificate of a client that a guard has accepted. */

import type { TLSSocket } from "node:tls";
import { shortened } from "@etcd-ts/cli";
import {
  type Certificate,
  canonicalAddress,
  commonNameOf,
  joinHostPort,
  presentedChain,
  type TrustStore,
} from "@etcd-ts/grpc";
import type { ClientCertificates } from "../../tls/client-certificates.js";
import type { HttpLogins } from "../../tls/http-logins.js";

const nameLengthMax = 128;

/** Keeps the socket's certificate in `certificates` until the socket closes. */
export function trackCertificate(socket: TLSSocket, trust: TrustStore, certificates: ClientCertificates): void {
  if (socket.destroyed) return;
  const chain = presentedChain(socket);
  const [leaf] = chain;
  if (leaf === undefined) return;
  const anchor = trust.anchorOf(chain);
  const { validFrom, validTo, serialNumber, issuer = "" } = leaf.x509;
  const presented = {
    name: nameOf(leaf),
    serial: serialNumber.toLowerCase(),
    address: canonicalAddress(socket.remoteAddress ?? ""),
    fromMs: Date.parse(validFrom),
    toMs: Date.parse(validTo),
    authority: anchor
      ? { name: nameOf(anchor), fingerprint: anchor.x509.fingerprint256 }
      : { name: oneLine(issuer), fingerprint: "" },
  };
  socket.once("close", certificates.opened(presented, Date.now()));
}

/** Keeps the socket in `logins` until it closes, under the address and the name that its requests will have. */
export function trackLogin(socket: TLSSocket, logins: HttpLogins): void {
  const [leaf] = socket.destroyed ? [] : presentedChain(socket);
  if (leaf === undefined) return;
  const host = canonicalAddress(socket.remoteAddress ?? "@");
  const address = socket.remotePort === undefined ? host : joinHostPort(host, socket.remotePort);
  socket.once("close", logins.opened({ address, commonName: commonNameOf(leaf) }, leaf.x509.subject ?? ""));
}

/** Node has no text for an empty subject. */
function nameOf(certificate: Certificate): string {
  return oneLine(commonNameOf(certificate) || (certificate.x509.subject ?? ""));
}

export function oneLine(name: string): string {
  return shortened(name.replaceAll("\n", ", "), nameLengthMax);
}
