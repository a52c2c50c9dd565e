/** Refuses TLS files with which no handshake could succeed, because their RSA keys are smaller than Go and OpenSSL allow. */

import { type Certificate, parseCertificates, rsaBitsMin } from "@etcd-ts/grpc";

/** Throws if the first certificate of the file has such a key. */
export function checkOwnKeySize(path: string, contents: Buffer): void {
  refuseIfAllSmall(path, parseCertificates(contents.toString("latin1")).slice(0, 1));
}

/** Throws only if no authority is left: a bundle may have an old one that nobody uses. */
export function checkAuthorityKeySizes(path: string, contents: Buffer): void {
  refuseIfAllSmall(path, parseCertificates(contents.toString("latin1")));
}

function refuseIfAllSmall(path: string, certificates: readonly Certificate[]): void {
  const bits = Math.max(...certificates.map(rsaBitsOf));
  if (certificates.length === 0 || bits >= rsaBitsMin) return;
  throw new Error(`key too small: the RSA key in ${path} has ${bits} bits, and needs at least ${rsaBitsMin}`);
}

/** Infinite for a key of another kind, or one that OpenSSL cannot read. */
function rsaBitsOf({ x509 }: Certificate): number {
  try {
    return x509.publicKey.asymmetricKeyDetails?.modulusLength ?? Number.POSITIVE_INFINITY;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
