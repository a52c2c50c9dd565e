/**
 * Certificate chains by Go's rules. They accept layouts that OpenSSL refuses: every trusted certificate is an anchor,
 * self-signed or not; all issuers with a matching name are tried; and of a leaf's key usages only the extended ones
 * count. They are stricter about which certificates may sign, algorithms, name constraints and policies. Signatures are
 * checked by `node:crypto`. Source: Go crypto/x509 Certificate.Verify.
 */
import type { KeyObject } from "node:crypto";
import type { Certificate } from "./certificate.js";
import { CertificateError } from "./errors.js";
import { commonNameOf, constraintError, subjectError } from "./names.js";
import { hasValidPolicies } from "./policies.js";

export interface ChainOptions {
  readonly anchors: readonly Certificate[];
  /** Untrusted certificates that came with the leaf. */
  readonly intermediates: readonly Certificate[];
  /** What the leaf is used as. */
  readonly role: "client" | "server";
  /** Milliseconds since the Unix epoch. */
  readonly nowMs: number;
  /** OpenSSL has accepted the chain, and with it the name constraints on subjects, which it compares more exactly. */
  readonly areSubjectsVerified: boolean;
}

/** Encoded object ids of extended key usages, in hex. */
const roleIds = { server: "2b06010505070301", client: "2b06010505070302" } as const;
const anyRoleId = "551d2500";
/** Bounds the work that a peer can cause with a crafted chain. */
const signatureChecksMax = 100;
export const rsaBitsMin = 1024;
const rsa = { bitsMin: rsaBitsMin, bitsMax: 8192, exponentMax: 2n ** 31n - 1n } as const;
const curves: ReadonlySet<string> = new Set(["secp224r1", "prime256v1", "secp384r1", "secp521r1"]);

/** Why there is no valid chain from `leaf` to an anchor; undefined when there is one. */
export function chainError(leaf: Certificate, options: ChainOptions): CertificateError | undefined {
  const invalid = validityError(leaf, options.nowMs);
  if (invalid !== undefined) return invalid;
  if (!isSupportedKey(leaf.x509.publicKey, rsa.bitsMax)) {
    return new CertificateError("CERT_REJECTED", "unsupported or insecure public key");
  }
  if (options.anchors.some(({ x509 }) => x509.raw.equals(leaf.x509.raw))) return usageError([leaf], options);
  return new ChainSearch(options).extend(leaf, [leaf]);
}

class ChainSearch {
  readonly #options: ChainOptions;
  #signatureChecks = 0;

  constructor(options: ChainOptions) {
    this.#options = options;
  }

  /** Tries every issuer of `child`, the last of `chain`. An issuer whose signature holds gives the error, if any does. */
  extend(child: Certificate, chain: readonly Certificate[]): CertificateError | undefined {
    const { anchors, intermediates, nowMs } = this.#options;
    let deeper: CertificateError | undefined;
    let hint = "";
    for (const [i, issuer] of [...anchors, ...intermediates].entries()) {
      if (issuer.subject !== child.issuer || chain.some(({ x509 }) => x509.raw.equals(issuer.x509.raw))) continue;
      if (++this.#signatureChecks > signatureChecksMax) {
        const reason = "signature check attempts limit reached while verifying certificate chain";
        return new CertificateError("CERT_REJECTED", reason);
      }
      const isAnchor = i < anchors.length;
      const unfit = signatureError(child, issuer, isAnchor);
      if (unfit !== undefined) {
        const name = JSON.stringify(commonNameOf(issuer) ?? issuer.x509.subject);
        hint ||= ` (possibly because of ${JSON.stringify(unfit.message)} while trying to verify candidate authority certificate ${name})`;
        continue;
      }
      const longer = [...chain, issuer];
      const error =
        validityError(issuer, nowMs) ??
        placeError(issuer, chain, isAnchor) ??
        (isAnchor ? usageError(longer, this.#options) : this.extend(issuer, longer));
      if (error === undefined) return undefined;
      deeper ??= error;
    }
    return (
      deeper ??
      new CertificateError("UNABLE_TO_VERIFY_LEAF_SIGNATURE", `certificate signed by unknown authority${hint}`)
    );
  }
}

function validityError(certificate: Certificate, nowMs: number): CertificateError | undefined {
  const { x509, malformation, hasUnhandledExtension } = certificate;
  if (malformation !== undefined) return new CertificateError("CERT_REJECTED", malformation);
  if (hasUnhandledExtension) return new CertificateError("CERT_REJECTED", "unhandled critical extension");
  const [fromMs, toMs] = [Date.parse(x509.validFrom), Date.parse(x509.validTo)];
  if (nowMs >= fromMs && nowMs <= toMs) return undefined;
  const time = (ms: number): string => new Date(ms || 0).toISOString().replace(/\.\d+/, "");
  const reason = `certificate has expired or is not yet valid: current time ${time(nowMs)}`;
  return nowMs < fromMs
    ? new CertificateError("CERT_NOT_YET_VALID", `${reason} is before ${time(fromMs)}`)
    : new CertificateError("CERT_HAS_EXPIRED", `${reason} is after ${time(toMs)}`);
}

/** The issuer whose signature on a certificate was verified last, so that a client that returns costs no verification. */
const verifiedIssuers = new WeakMap<Certificate, Certificate>();

function signatureError(child: Certificate, issuer: Certificate, isAnchor: boolean): CertificateError | undefined {
  // Only certificates older than version 3 may sign without saying that they are an authority.
  if (!(issuer.isAuthority ?? !issuer.isVersion3) || !issuer.maySignCertificates) {
    const reason = "invalid signature: parent certificate cannot sign this kind of certificate";
    return new CertificateError("INVALID_CA", reason);
  }
  const key = issuer.x509.publicKey;
  if (child.hasWeakSignature || !isSupportedKey(key, isAnchor ? Number.POSITIVE_INFINITY : rsa.bitsMax)) {
    return new CertificateError("CERT_REJECTED", "cannot verify signature: insecure algorithm");
  }
  if (verifiedIssuers.get(child) !== issuer && !child.x509.verify(key)) {
    return new CertificateError("CERT_REJECTED", "verification failure");
  }
  verifiedIssuers.set(child, issuer);
  return undefined;
}

/** The keys that Go verifies with. Others are weak, or so slow that a crafted chain would block the event loop. */
function isSupportedKey(key: KeyObject, rsaBitsMax: number): boolean {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key;
  const { namedCurve = "", modulusLength: bits = 0, publicExponent = 0n } = details ?? {};
  if (type === "rsa") return bits >= rsa.bitsMin && bits <= rsaBitsMax && publicExponent <= rsa.exponentMax;
  return type === "ed25519" || (type === "ec" && curves.has(namedCurve));
}

function placeError(
  issuer: Certificate,
  chain: readonly Certificate[],
  isAnchor: boolean,
): CertificateError | undefined {
  if (!isAnchor && !(issuer.isVersion3 && issuer.isAuthority === true)) {
    return new CertificateError("INVALID_CA", "certificate is not authorized to sign other certificates");
  }
  if (chain.length - 1 <= issuer.pathLengthMax) return undefined;
  return new CertificateError("PATH_LENGTH_EXCEEDED", "too many intermediates for path length constraint");
}

/** Extended key usages, name constraints and policies bind everything below them in a complete chain. */
function usageError(chain: readonly Certificate[], options: ChainOptions): CertificateError | undefined {
  const { role, areSubjectsVerified } = options;
  for (const [i, certificate] of chain.entries()) {
    const usages = certificate.roleIds;
    if (usages.length > 0 && !usages.includes(roleIds[role]) && !usages.includes(anyRoleId)) {
      return new CertificateError("INVALID_PURPOSE", "certificate specifies an incompatible key usage");
    }
    for (const below of chain.slice(0, i)) {
      const error =
        constraintError(certificate, below) ?? (areSubjectsVerified ? undefined : subjectError(certificate, below));
      if (error !== undefined) return error;
    }
  }
  if (hasValidPolicies(chain)) return undefined;
  return new CertificateError("CERT_REJECTED", "no valid chains built: candidate chains have invalid policies");
}
