/** Finds the periods of validity on which the TLS connections of a member or a client depend. */

import { type Certificate, parseCertificates } from "./certificate.js";

/** Unix time in milliseconds. */
interface ValidityPeriod {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The contents of a certificate file and of a CA file, as a TLS context was made from them. */
export interface TlsContents {
  readonly cert?: unknown;
  readonly ca?: unknown;
}

export interface Validities {
  /** Of the certificate, or of an intermediate in its file if that ends sooner. */
  readonly certificate: ValidityPeriod | undefined;
  /** Undefined without a CA file. */
  readonly authority: ValidityPeriod | undefined;
}

/** Any one of a list's certificates is enough. */
interface Dependencies {
  readonly chain: readonly (readonly Certificate[])[];
  readonly authorities: readonly Certificate[];
}

const parsed = new WeakMap<TlsContents, Dependencies>();

/**
 * A CA file may hold expired authorities, so only the issuer of the given certificate counts. If the file lacks
 * that issuer, the authority that lasts longest counts. `contents` is parsed once.
 */
export function validitiesOf(contents: TlsContents, nowMs: number): Validities {
  const dependencies = parsed.get(contents) ?? dependenciesOf(contents);
  parsed.set(contents, dependencies);
  // One that is not valid yet is of no use now.
  const endOf = ({ fromMs, toMs }: ValidityPeriod): number => (fromMs > nowMs ? 0 : toMs);
  const sorted = (periods: ValidityPeriod[]): ValidityPeriod[] => periods.sort((a, b) => endOf(a) - endOf(b));
  const longest = (list: readonly Certificate[]): ValidityPeriod[] => sorted(list.map(periodOf)).slice(-1);
  return {
    certificate: sorted(dependencies.chain.flatMap(longest))[0],
    authority: longest(dependencies.authorities)[0],
  };
}

function dependenciesOf({ cert = "", ca = "" }: TlsContents): Dependencies {
  const [leaf, ...others] = parseCertificates(String(cert));
  const anchors = parseCertificates(String(ca));
  // The other side uses its own copy of a root.
  let unused = others.filter(({ subject, issuer }) => subject !== issuer);
  const chain: (readonly Certificate[])[] = [];
  for (let level = leaf === undefined ? [] : [leaf]; level.length > 0;) {
    const children = level;
    chain.push(children);
    const isIssuer = (each: Certificate): boolean => children.some((child) => vouchesFor(each, child));
    const authorities = anchors.filter(isIssuer);
    if (authorities.length > 0) return { chain, authorities };
    level = unused.filter(isIssuer);
    unused = unused.filter((each) => !isIssuer(each));
  }
  return { chain, authorities: anchors };
}

function vouchesFor({ subject, x509 }: Certificate, child: Certificate): boolean {
  return x509.raw.equals(child.x509.raw) || (subject === child.issuer && child.x509.verify(x509.publicKey));
}

function periodOf({ x509 }: Certificate): ValidityPeriod {
  return { fromMs: Date.parse(x509.validFrom), toMs: Date.parse(x509.validTo) };
}
