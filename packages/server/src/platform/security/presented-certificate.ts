/** Describes the certificate of a client that a guard has accepted. */

import type { TLSSocket } from "node:tls";
import { shortened } from "@etcd-ts/cli";
import { type Certificate, canonicalAddress, commonNameOf, presentedChain, type TrustStore } from "@etcd-ts/grpc";
import type { ClientCertificates } from "../../tls/client-certificates.js";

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

/** Node has no text for an empty subject. */
function nameOf(certificate: Certificate): string {
  return oneLine(commonNameOf(certificate) || (certificate.x509.subject ?? ""));
}

export function oneLine(name: string): string {
  return shortened(name.replaceAll("\n", ", "), nameLengthMax);
}
