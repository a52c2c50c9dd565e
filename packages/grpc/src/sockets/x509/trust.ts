/** Decides whether the certificate that the other end of a TLS connection presented is trusted. */
import { readdirSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { type DetailedPeerCertificate, rootCertificates, type TLSSocket } from "node:tls";
import { type Certificate, parseCertificate, parseCertificates } from "./certificate.js";
import { type ChainOptions, chainError } from "./chain.js";
import { CertificateError } from "./errors.js";

/** Far more than a real chain has. */
const chainLengthMax = 16;

/**
 * Node converts every field of a certificate each time that one is requested, so the chain is cached. Where
 * verification needed more issuers than Node lists, they are kept here too: a revocation check must see them.
 */
const chains = new WeakMap<TLSSocket, readonly Certificate[]>();

/**
 * The leaf, then its issuers as far as they are known, whether they were sent or come from the CA file; empty without a
 * certificate. Throws when one is malformed.
 */
export function presentedChain(socket: TLSSocket): readonly Certificate[] {
  const known = chains.get(socket);
  if (known !== undefined) return known;
  const chain = new Set<DetailedPeerCertificate>();
  // Without a certificate the object is empty, or null once the socket is destroyed.
  let next: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  for (; next?.raw !== undefined && !chain.has(next) && chain.size < chainLengthMax; next = next.issuerCertificate) {
    chain.add(next);
  }
  const certificates = Array.from(chain, ({ raw }) => parseCached(raw));
  if (certificates.length > 0) chains.set(socket, certificates);
  return certificates;
}

/** The leaf, if `presentedChain` has already been called for this socket. */
export function knownLeaf(socket: TLSSocket): Certificate | undefined {
  return chains.get(socket)?.[0];
}

/** Most connections present a certificate that an earlier one has, and parsing it costs as much as the handshake. */
const parsed = new Map<string, Certificate>();
const cacheLimits = { certificates: 256, certificateBytes: 8192 } as const;

function parseCached(der: Buffer): Certificate {
  if (der.length > cacheLimits.certificateBytes) return parseCertificate(der);
  const key = der.toString("latin1");
  const certificate = parsed.get(key) ?? parseCertificate(der);
  if (parsed.size >= cacheLimits.certificates && !parsed.has(key)) parsed.clear();
  parsed.set(key, certificate);
  return certificate;
}

/** The certificates of a CA file, or those of the system. They are parsed when first needed. */
export class TrustStore {
  readonly #pem: string | undefined;
  #parsed: readonly Certificate[] | undefined;

  /** `ca` is the `ca` option of the TLS context that the connections are made with. */
  constructor(ca: string | Buffer | readonly (string | Buffer)[] | undefined) {
    this.#pem = ca === undefined ? undefined : [ca].flat().join("\n");
  }

  includes(certificate: Certificate): boolean {
    return this.#anchors.some(({ x509 }) => x509.raw.equals(certificate.x509.raw));
  }

  /** The trusted certificate that an accepted chain leads to. */
  anchorOf(chain: readonly Certificate[]): Certificate | undefined {
    for (const certificate of chain) {
      if (this.includes(certificate)) return certificate;
      const named = this.#anchors.filter(({ subject }) => subject === certificate.issuer);
      // The chain was verified, so a signature matters only between authorities with the same name.
      const anchor = named.length > 1 ? named.find(({ x509 }) => isSignedBy(certificate, x509)) : named[0];
      if (anchor !== undefined) return anchor;
    }
    return undefined;
  }

  get #anchors(): readonly Certificate[] {
    this.#parsed ??= this.#pem === undefined ? systemAnchors() : parseCertificates(this.#pem);
    return this.#parsed;
  }

  /**
   * Why the certificate of the other end, which acts as `role`, is not trusted; undefined when it is. Go's rules decide,
   * whatever OpenSSL has found: each of them accepts chains that the other refuses.
   */
  verify(socket: TLSSocket, role: ChainOptions["role"]): CertificateError | undefined {
    // Node's built-in authorities, which only OpenSSL has loaded, count for servers and must not admit clients.
    if (socket.authorized && this.#pem === undefined && role === "server" && !isSystemReplaced()) return undefined;
    try {
      const [leaf, ...intermediates] = presentedChain(socket);
      if (leaf === undefined) return new CertificateError("CERT_REJECTED", "no certificate was presented");
      const options = { anchors: this.#anchors, role, nowMs: Date.now(), areSubjectsVerified: socket.authorized };
      const error = chainError(leaf, { ...options, intermediates });
      if (error === undefined || !socket.authorized) return error;
      // OpenSSL has seen more: `presentedChain` lists one issuer of each certificate, and may miss those out of order.
      const earlier = allIntermediates.get(leaf) ?? [];
      const isEnough = chainError(leaf, { ...options, intermediates: earlier }) === undefined;
      const all = isEnough ? earlier : sentIntermediates(socket);
      allIntermediates.set(leaf, all);
      chains.set(socket, [leaf, ...all]);
      return chainError(leaf, { ...options, intermediates: all });
    } catch (error) {
      return new CertificateError("CERT_REJECTED", `malformed certificate: ${(error as Error).message}`);
    }
  }
}

function isSignedBy(certificate: Certificate, authority: Certificate["x509"]): boolean {
  try {
    return certificate.x509.verify(authority.publicKey);
  } catch {
    // A CA file may hold an authority whose key OpenSSL cannot read.
    return false;
  }
}

/** By leaf, so that a peer that returns does not need `sentIntermediates` again. */
const allIntermediates = new WeakMap<Certificate, readonly Certificate[]>();

const taken = new WeakMap<TLSSocket, readonly Certificate[]>();

/**
 * Exactly the certificates that came with the leaf. Some versions of Node remove them from the socket and never free them,
 * about 6 kB each, so this is neither for every connection nor for peers that are not trusted.
 */
export function sentIntermediates(socket: TLSSocket): readonly Certificate[] {
  const known = taken.get(socket);
  if (known !== undefined) return known;
  const found: Certificate[] = [];
  let next = socket.getPeerX509Certificate()?.issuerCertificate;
  for (; next !== undefined && found.length < chainLengthMax; next = next.issuerCertificate) {
    found.push(parseCached(next.raw));
  }
  taken.set(socket, found);
  return found;
}

/** Where Linux distributions keep their bundle; the first that exists counts. */
const bundleFiles = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const certificateDirectories = ["/etc/ssl/certs", "/etc/pki/tls/certs"];

function isSystemReplaced(): boolean {
  return Boolean(process.env["SSL_CERT_FILE"] || process.env["SSL_CERT_DIR"]);
}

let system: readonly Certificate[] | undefined;

/**
 * Read once, as in Go, from the places that SSL_CERT_FILE and SSL_CERT_DIR name, or else from the usual ones of Linux. Other
 * systems get Node's authorities: on Windows any user can create `/etc`.
 */
function systemAnchors(): readonly Certificate[] {
  if (system !== undefined) return system;
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: directories, NODE_EXTRA_CA_CERTS: extra } = process.env;
  const read = (path: string): string[] => ifReadable(() => [readFileSync(path, "latin1")]);
  const usual = (paths: readonly string[]): readonly string[] => (process.platform === "linux" ? paths : []);
  const texts = [
    ...(file ? [file] : usual(bundleFiles)).flatMap(read).slice(0, 1),
    ...(directories ? directories.split(delimiter) : usual(certificateDirectories)).flatMap((directory) =>
      ifReadable(() => readdirSync(directory)).flatMap((name) => read(join(directory, name))),
    ),
  ];
  if (texts.length === 0 && !isSystemReplaced()) texts.push(...rootCertificates);
  system = parseCertificates([...texts, ...(extra ? read(extra) : [])].join("\n"));
  return system;
}

function ifReadable(read: () => string[]): string[] {
  try {
    return read();
  } catch {
    return [];
  }
}
