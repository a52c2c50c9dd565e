import type * as issuer from "./issue-certificate.js";

export type CertificateIssuer = typeof issuer;

/** Its library takes long to load, and most runs of a program issue nothing. */
export function loadCertificateIssuer(): Promise<CertificateIssuer> {
  return import("./issue-certificate.js");
}
