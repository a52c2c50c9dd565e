/**
 * Finds a revoked certificate among those that a client has sent. As in etcd, an authority that is only in the CA file
 * does not count: serial numbers are compared without their issuer, so its number may well be that of a revoked client.
 *  Node reports exactly what was sent only at the price of a memory leak (`sentIntermediates`). So that is read only
 *  when a client is new and when the verdict depends on it, and for a client that keeps leaking at most once a minute.
 */
import type { TLSSocket } from "node:tls";
import type { Certificate } from "./certificate.js";
import { presentedChain, sentIntermediates, type TrustStore } from "./trust.js";

interface SentChain {
  readonly serials: readonly string[];
  /** Monotonic milliseconds. */
  readonly readMs: number;
  /** How often reading this client's chain has leaked. */
  readonly leaks: number;
}

/** By the fingerprint of the leaf. */
const lastSent = new Map<string, SentChain>();
const limits = { clients: 50_000, unpacedLeaks: 16, leakIntervalMs: 60_000 } as const;

/** The first of the client's serial numbers that is in `revoked`. `trust` must have accepted the client. */
export function revokedSerial(socket: TLSSocket, trust: TrustStore, revoked: ReadonlySet<string>): string | undefined {
  const [leaf, ...issuers] = presentedChain(socket);
  if (leaf === undefined || revoked.size === 0) return undefined;
  const isRevoked = (serial: string): boolean => revoked.has(serial);
  const suspects = issuers.filter((issuer) => isRevoked(serialOf(issuer)));
  const certain = isRevoked(serialOf(leaf)) ? leaf : suspects.find((issuer) => !trust.includes(issuer));
  if (certain !== undefined) return serialOf(certain);
  const client = leaf.x509.fingerprint256;
  let sent = lastSent.get(client);
  if (sent === undefined || ((suspects.length > 0 || sent.serials.some(isRevoked)) && mayReadAgain(sent))) {
    const serials = sentIntermediates(socket).map(serialOf);
    sent = { serials, readMs: performance.now(), leaks: (sent?.leaks ?? 0) + Number(serials.length > 0) };
    if (lastSent.size >= limits.clients) lastSent.clear();
    lastSent.set(client, sent);
  }
  return sent.serials.find(isRevoked);
}

function mayReadAgain({ serials, readMs, leaks }: SentChain): boolean {
  return serials.length === 0 || leaks < limits.unpacedLeaks || performance.now() - readMs >= limits.leakIntervalMs;
}

/** Lower-case hex without leading zero bytes. */
function serialOf({ x509 }: Certificate): string {
  return x509.serialNumber.toLowerCase().replace(/^(00)+|^0$/, "");
}
