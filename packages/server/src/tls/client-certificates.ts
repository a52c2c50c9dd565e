/**
 * The certificates of the clients that are connected, for `etcdctl doctor`. A connection keeps the certificate of its
 * handshake, even when the client has long had a new one on its disk.
 */

import { certificateUse, type ValidityPeriod } from "@etcd-ts/api";
import type { AuthorityUse, CertifiedClient, ClientsResponse } from "@etcd-ts/api/loadpb";

export interface PresentedCertificate extends ValidityPeriod {
  /** The common name, or else the whole subject. */
  readonly name: string;
  /** Hexadecimal. */
  readonly serial: string;
  /** The IP address that the connection comes from. */
  readonly address: string;
  /** The certificate in the CA file that it leads to. Two authorities may have the same name. */
  readonly authority: { readonly name: string; readonly fingerprint: string };
}

/** The connections from one address with one certificate. */
interface Entry {
  readonly certificate: PresentedCertificate;
  connections: number;
  presentedMs: number;
  /** The client has since connected with a certificate that lasts longer. */
  isRenewed: boolean;
}

/** Certificates that last no longer are renewed by programs, many times in the life of a connection. */
const shortLifetimeMsMax = 30 * 24 * 60 * 60 * 1000;
/** A response has this many authorities, clients of each, and expiring certificates at most. */
const rowsMax = 32;

/** It holds an entry only while a connection is open, so the limit of connections bounds it. */
export class ClientCertificates {
  /** By address and name, then by authority and serial number. */
  readonly #clients = new Map<string, Map<string, Entry>>();

  /** Returns the function to call when the connection has closed. */
  opened(certificate: PresentedCertificate, nowMs: number): () => void {
    const clientKey = `${certificate.address} ${certificate.name}`;
    const key = `${certificate.authority.fingerprint} ${certificate.serial}`;
    const entries = this.#clients.get(clientKey) ?? new Map<string, Entry>();
    for (const other of entries.values()) other.isRenewed ||= other.certificate.toMs < certificate.toMs;
    const entry = entries.get(key) ?? { certificate, connections: 0, presentedMs: nowMs, isRenewed: false };
    entry.connections++;
    entry.presentedMs = nowMs;
    entry.isRenewed = false;
    this.#clients.set(clientKey, entries.set(key, entry));
    return () => {
      if (--entry.connections === 0) entries.delete(key);
      if (entries.size === 0) this.#clients.delete(clientKey);
    };
  }

  report(nowMs: number): Omit<ClientsResponse, "header"> {
    const entries = [...this.#clients.values()].flatMap((each) => [...each.values()]);
    const authorities = new Map<string, AuthorityUse & { clients: CertifiedClient[]; clientCount: number }>();
    for (const entry of entries) {
      const { authority } = entry.certificate;
      const use = authorities.get(authority.fingerprint) ?? { ...authority, clients: [], clientCount: 0 };
      if (use.clientCount++ < rowsMax) use.clients.push(rowOf(entry));
      authorities.set(authority.fingerprint, use);
    }
    const expiring = entries
      .filter((entry) => isExpiring(entry, nowMs))
      .sort((a, b) => a.certificate.toMs - b.certificate.toMs);
    return {
      authorities: [...authorities.values()].slice(0, rowsMax),
      expiring: expiring.slice(0, rowsMax).map(rowOf),
    };
  }
}

/** A short-lived certificate counts only if the client has presented it when it should have had the next one. */
function isExpiring({ certificate, presentedMs, isRenewed }: Entry, nowMs: number): boolean {
  const isShortLived = certificate.toMs - certificate.fromMs <= shortLifetimeMsMax;
  return (
    !isRenewed && certificateUse("server-certificate", certificate, isShortLived ? presentedMs : nowMs).state !== "ok"
  );
}

function rowOf({ certificate: { name, address, serial, toMs } }: Entry): CertifiedClient {
  return { name, address, serial, notAfterMs: toMs };
}
