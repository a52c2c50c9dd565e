/** Reads the certificates that no member reports: etcdctl's own, and those of Go etcd, of earlier releases and of proxies. */

import type { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { TLSSocket } from "node:tls";
import { nameOf, usesIn, type ValidityPeriod } from "@etcd-ts/api";
import { clientTlsSource, dial, inForeground, validitiesOf, ZonedUrl } from "@etcd-ts/grpc";
import type { Connected } from "../context.js";
import { directPeerUrl, httpUrlOf } from "./endpoint-probe.js";
import type { Survey } from "./survey.js";

export interface Validity extends ValidityPeriod {
  /** Whose it is, as the subject of a sentence. */
  readonly owner: string;
  /** It is in a file of the operator, and not of a member. */
  readonly isLocal?: boolean;
}

const urlsMax = 64;

/** Addresses that do not respond are left out. */
export async function readCertificates({ state, given }: Survey, connected: Connected): Promise<readonly Validity[]> {
  const owners = new Map<string, string>();
  const add = (url: URL | undefined, owner: string): void => {
    if (url?.protocol === "https:") owners.set(url.origin, owner);
  };
  for (const { endpoint } of given) add(httpUrlOf(endpoint, connected), `The certificate at ${endpoint}`);
  const reported = usesIn(state);
  for (const member of state.members) {
    for (const url of member.clientUrls) add(httpUrlOf(url, connected), `The server certificate of ${nameOf(member)}`);
    // A peer port logs every client that it refuses.
    if (reported.some((use) => use.member === member && use.resource === "peer-certificate")) continue;
    for (const url of member.peerUrls) add(directPeerUrl(url, connected), `The peer certificate of ${nameOf(member)}`);
  }
  const presented = await Promise.all(
    [...owners].slice(0, urlsMax).map(async ([origin, owner]) => {
      const certificate = await inForeground(presentedAt(new ZonedUrl(origin), connected)).catch(() => undefined);
      return certificate === undefined ? [] : [validityOf(owner, certificate)];
    }),
  );
  const { cert = "", certFile, ca = "" } = connected.tls ?? {};
  const files = { cert: certFile === undefined ? Buffer.from(cert) : readFileSync(certFile), ca: Buffer.from(ca) };
  const { certificate } = validitiesOf(files, Date.now());
  // `--cacert` verifies the members, whose issuer need not be that of `--cert`.
  const { authority } = validitiesOf({ ca: files.ca }, Date.now());
  return [
    ...presented
      .flat()
      .filter(
        ({ toMs }) =>
          !reported.some(({ resource, limit }) => resource === "server-certificate" && limit * 1000 === toMs),
      ),
    ...(certificate === undefined ? [] : [{ owner: "A certificate in --cert", isLocal: true, ...certificate }]),
    ...(authority === undefined ? [] : [{ owner: "The authority of --cacert", isLocal: true, ...authority }]),
  ];
}

/** It is not verified, so that an expired one can be reported. Nothing is sent over the connection. */
async function presentedAt(url: URL, { tls, timed }: Connected): Promise<X509Certificate | undefined> {
  const target = { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port || 443) };
  const socket = dial(target, clientTlsSource({ ...tls, insecureSkipVerify: true })()) as TLSSocket;
  // A port that wants another client certificate refuses the connection after it has shown its own.
  socket.on("error", () => socket.destroy());
  try {
    await once(socket, "secureConnect", { signal: AbortSignal.timeout(timed.timeoutMs) });
    return socket.getPeerX509Certificate();
  } finally {
    socket.destroy();
  }
}

function validityOf(owner: string, { validFrom, validTo }: X509Certificate): Validity {
  return { owner, fromMs: Date.parse(validFrom), toMs: Date.parse(validTo) };
}
