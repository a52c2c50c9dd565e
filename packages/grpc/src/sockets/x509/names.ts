/** The names in a certificate: which hosts they match, and which of them an authority may vouch for. */
import { isIP } from "node:net";
import { canonicalAddress, unmapped } from "../ip-address.js";
import { type Certificate, nameTag, nameText } from "./certificate.js";
import { type DerElement, derTag, derValue } from "./der.js";
import { CertificateError } from "./errors.js";

/**
 * Why a certificate is not valid for a host name or address; undefined when it is. The common name does not count, and
 * `*` stands for one whole first label. Source: Go crypto/x509 VerifyHostname.
 */
export function hostnameError(
  { x509, names, dnsNames, ipAddresses }: Certificate,
  host: string,
): CertificateError | undefined {
  const error = (reason: string): CertificateError => new CertificateError("ERR_TLS_CERT_ALTNAME_INVALID", reason);
  const bare = host.replace(/^\[(.*)\]$/, "$1");
  if (isIP(bare) !== 0) {
    if (ipAddresses.includes(canonicalAddress(bare).replace(/%.*/, ""))) return undefined;
    if (ipAddresses.length > 0) return error(`certificate is valid for ${ipAddresses.join(", ")}, not ${bare}`);
    return error(`cannot validate certificate for ${bare} because it doesn't contain any IP SANs`);
  }
  if (dnsNames.some((pattern) => matchesHost(pattern, host))) return undefined;
  if (dnsNames.length > 0) return error(`certificate is valid for ${dnsNames.join(", ")}, not ${host}`);
  if (names.length === 0 && matchesHost(commonNameOf({ x509 }) ?? "", host)) {
    return error("certificate relies on legacy Common Name field, use SANs instead");
  }
  return error(`certificate is not valid for any names, but wanted to match ${host}`);
}

/** The last common name of the subject, as in Go. A certificate with an unreadable key has none. */
export function commonNameOf({ x509 }: Pick<Certificate, "x509">): string | undefined {
  if (!commonNames.has(x509))
    commonNames.set(x509, hasReadableKey(x509) ? commonNameIn(x509.toLegacyObject()) : undefined);
  return commonNames.get(x509);
}

/** Without one, `toLegacyObject` crashes the process on Node 24. */
function hasReadableKey(x509: Certificate["x509"]): boolean {
  try {
    return x509.publicKey.type === "public";
  } catch {
    return false;
  }
}

const commonNames = new WeakMap<Certificate["x509"], string | undefined>();

/** The same of a certificate as `getPeerCertificate` returns it, which is null once the socket is destroyed. */
export function commonNameIn(certificate: { readonly subject?: object } | null): string | undefined {
  const name = (certificate?.subject as { readonly CN?: string | string[] } | undefined)?.CN;
  return Array.isArray(name) ? name.at(-1) : name;
}

function matchesHost(pattern: string, host: string): boolean {
  // A final dot is dropped from the host only. A name in a certificate that has one matches the same text alone.
  if (pattern.endsWith(".")) return pattern !== "." && pattern.toLowerCase() === host.toLowerCase();
  const [wanted, labels] = [labelsOf(pattern), labelsOf(host)];
  if (labels.includes("") || wanted.length !== labels.length) return false;
  return wanted.every((label, i) => label === labels[i] || (label === "*" && i === 0 && labels.length > 1));
}

function labelsOf(name: string): readonly string[] {
  return name.toLowerCase().replace(/\.$/, "").split(".");
}

const kinds: Readonly<Record<number, string>> = {
  [nameTag.dns]: "DNS name",
  [nameTag.ip]: "IP address",
  [nameTag.email]: "email address",
  [nameTag.uri]: "URI",
};

/** Why the name constraints of `authority` forbid a name of `certificate`. Source: RFC 5280 §4.2.1.10. */
export function constraintError(authority: Certificate, certificate: Certificate): CertificateError | undefined {
  const { permittedNames, excludedNames } = authority;
  const isKnown = ({ tag }: DerElement): boolean => kinds[tag] !== undefined;
  if (!permittedNames.some(isKnown) && !excludedNames.some(isKnown)) return undefined;
  for (const name of certificate.names.filter(isKnown)) {
    const label = `${kinds[name.tag]} ${JSON.stringify(nameText(name))}`;
    // As in Go, also when only names of other kinds are constrained.
    if (name.tag !== nameTag.ip && domainOf(name) === undefined) {
      return unauthorized(`${label} cannot be matched against constraints`);
    }
    const permitted = permittedNames.filter(({ tag }) => tag === name.tag);
    const excluded = excludedNames.filter(({ tag }) => tag === name.tag);
    const isExcluded = excluded.some((subtree) => isWithin(name, subtree) || isWildcardFor(name, subtree));
    if (!isExcluded && (permitted.length === 0 || permitted.some((subtree) => isWithin(name, subtree)))) continue;
    const verdict = isExcluded ? "is excluded by a constraint" : "is not permitted by any constraint";
    return unauthorized(`${label} ${verdict}`);
  }
  return undefined;
}

/** Why the name constraints of `authority` forbid the subject of `certificate`. */
export function subjectError(authority: Certificate, certificate: Certificate): CertificateError | undefined {
  if (permitsSubject(authority, certificate)) return undefined;
  return unauthorized("its subject is not permitted by the constraints");
}

function unauthorized(detail: string): CertificateError {
  const reason = `a root or intermediate certificate is not authorized to sign for this name: ${detail}`;
  return new CertificateError("CERT_REJECTED", reason);
}

/**
 * Go ignores constraints on the subject, but its common name is an etcd user. Names are compared as encoded, which cannot
 * prove that a subject is outside an excluded subtree.
 */
function permitsSubject({ permittedNames, excludedNames }: Certificate, { subject }: Certificate): boolean {
  const isDirectory = ({ tag }: DerElement): boolean => tag === nameTag.directory;
  const prefixes = permittedNames
    .filter(isDirectory)
    .map(({ content }) => Buffer.from(derValue(content, derTag.sequence)).toString("hex"));
  if (excludedNames.some(isDirectory)) return false;
  return prefixes.length === 0 || prefixes.some((prefix) => subject.startsWith(prefix));
}

function isWithin(name: DerElement, subtree: DerElement): boolean {
  if (name.tag === nameTag.ip) {
    // As `hostnameError` reads it.
    const address = unmapped(name.content);
    const { length } = address;
    const [network, mask] = [subtree.content, subtree.content.subarray(length)];
    return mask.length === length && address.every((byte, i) => ((byte ^ (network[i] ?? 0)) & (mask[i] ?? 0)) === 0);
  }
  const host = domainOf(name) ?? "";
  const domain = nameText(subtree).toLowerCase();
  if (name.tag === nameTag.email && domain.includes("@")) {
    // The local part is case-sensitive.
    const localPart = (address: DerElement): string => nameText(address).replace(/@[^@]*$/, "");
    return host === domainOf(subtree) && localPart(name) === localPart(subtree);
  }
  return domain === "" || host === domain || host.endsWith(domain.startsWith(".") ? domain : `.${domain}`);
}

/** The domain of a DNS name, an email address or a URI, in lower case; undefined when it has none, or a malformed one. */
function domainOf(name: DerElement): string | undefined {
  const text = nameText(name).toLowerCase();
  const host = name.tag === nameTag.dns ? text : hostIn(name.tag, text);
  return host?.split(".").every((label) => /^[!-~]+$/.test(label)) ? host : undefined;
}

function hostIn(tag: number, text: string): string | undefined {
  if (tag === nameTag.email) return /@([^@]+)$/.exec(text)?.[1];
  const host = URL.canParse(text) ? new URL(text).hostname : "";
  return host.startsWith("[") || isIP(host) !== 0 ? undefined : host;
}

/** `*.example.com` is valid for an excluded `a.example.com`. */
function isWildcardFor(name: DerElement, subtree: DerElement): boolean {
  return name.tag === nameTag.dns && matchesHost(nameText(name), nameText(subtree));
}
