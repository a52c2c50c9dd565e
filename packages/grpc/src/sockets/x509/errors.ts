/** Why a certificate is refused. Messages are Go's, which operators search for; codes are Node's. */

export type CertificateErrorCode =
  | "CERT_HAS_EXPIRED"
  | "CERT_NOT_YET_VALID"
  | "CERT_REJECTED"
  | "ERR_TLS_CERT_ALTNAME_INVALID"
  | "INVALID_CA"
  | "INVALID_PURPOSE"
  | "PATH_LENGTH_EXCEEDED"
  | "UNABLE_TO_VERIFY_LEAF_SIGNATURE";

export class CertificateError extends Error {
  override readonly name = "CertificateError";
  readonly code: CertificateErrorCode;

  constructor(code: CertificateErrorCode, reason: string) {
    super(`x509: ${reason}`);
    this.code = code;
  }
}
