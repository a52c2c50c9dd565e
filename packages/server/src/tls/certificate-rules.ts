/**
 * What a member demands of a certificate that was shown to it, beyond a chain to a trusted authority.
 *
 * Source: etcd client/pkg/transport/listener.go baseConfig, listener_tls.go (checkCertSAN, checkCRL).
 */

import type { Dns } from "../env.js";
import type { RevocationList } from "./revocation-list.js";

/** A certificate, as far as the rules look at it. */
export interface ShownCertificate {
  /** It is undefined when the subject has none. */
  readonly commonName: string | undefined;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  /** Whether it is valid for a host name or an IP address. */
  isValidFor(host: string): boolean;
}

export interface CertificateRules {
  /** An empty list allows any name. At most one of the two lists may have entries. */
  readonly allowedCommonNames: readonly string[];
  readonly allowedHostnames: readonly string[];
}

/** Why a certificate is not one of those allowed; undefined when it is. Asked of clients and of servers. */
export function disallowed(certificate: ShownCertificate, rules: CertificateRules): string | undefined {
  const { allowedCommonNames, allowedHostnames } = rules;
  const byName = allowedCommonNames.length > 0;
  if (!byName && allowedHostnames.length === 0) return undefined;
  const isAllowed = byName
    ? allowedCommonNames.includes(certificate.commonName ?? "")
    : allowedHostnames.some((host) => certificate.isValidFor(host));
  return isAllowed ? undefined : "client certificate authentication failed";
}

/**
 * Why a client is revoked, or why that cannot be told; undefined when it is not. `findSent` returns the first of the given
 * serial numbers that the client has sent.
 */
export function revoked(
  list: RevocationList,
  findSent: (serials: ReadonlySet<string>) => string | undefined,
): string | undefined {
  if (typeof list === "string") return list;
  const serial = findSent(list);
  return serial === undefined ? undefined : `transport: certificate serial ${serial} revoked`;
}

/**
 * Why a certificate is not good for the address it comes from; undefined when it is, or when it names neither hosts nor
 * addresses. All forward and reverse lookups run at once, so that a name which is not answered delays no other.
 */
export async function misplaced(
  certificate: ShownCertificate,
  remoteAddress: string,
  dns: Pick<Dns, "addresses" | "names">,
): Promise<string | undefined> {
  const { dnsNames, ipAddresses } = certificate;
  if (ipAddresses.length > 0) {
    if (certificate.isValidFor(remoteAddress)) return undefined;
    if (dnsNames.length === 0) return `x509: certificate is valid for ${ipAddresses.join(", ")}, not ${remoteAddress}`;
  }
  if (dnsNames.length === 0) return undefined;
  const errors: string[] = [];
  const failed = (error: unknown): readonly string[] => {
    errors.push(error instanceof Error ? error.message : String(error));
    return [];
  };
  const lowerCase = dnsNames.map((name) => name.toLowerCase());
  const exact = lowerCase.filter((name) => !name.startsWith("*."));
  const suffixes = lowerCase.filter((name) => name.startsWith("*.")).map((name) => name.slice(1));
  const isListed = (name: string): boolean => exact.includes(name) || suffixes.some((end) => name.endsWith(end));
  const matches = [
    dns
      .names(remoteAddress)
      .catch(failed)
      .then((found) => found.some((name) => isListed(name.toLowerCase().replace(/\.$/, "")))),
    ...exact.map(async (name) => (await dns.addresses(name).catch(failed)).includes(remoteAddress)),
  ];
  if (await anyIsTrue(matches)) return undefined;
  const why = errors.length === 0 ? "" : ` (${errors.at(-1)})`;
  const names = dnsNames.map((name) => JSON.stringify(name)).join(" ");
  return `tls: ${JSON.stringify(remoteAddress)} does not match any of DNSNames [${names}]${why}`;
}

/** Resolves as soon as one of them is true. None may reject. */
function anyIsTrue(checks: readonly Promise<boolean>[]): Promise<boolean> {
  return new Promise((resolve) => {
    const all = checks.map(async (check) => (await check) && resolve(true));
    void Promise.all(all).then(() => resolve(false));
  });
}
