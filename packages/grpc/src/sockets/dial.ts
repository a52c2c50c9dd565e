/** Opens every outgoing connection, so that all programs resolve names and verify servers alike. */

import { connect as connectNet, isIP, type LookupFunction, type NetConnectOpts, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from "node:tls";
import { type ClientContexts, connectWithChain } from "./client-chain.js";
import { systemResolver } from "./dns/resolver.js";
import { withNamedZone } from "./ip-address.js";
import { withGoKeySizes } from "./key-sizes.js";
import type { HostPort } from "./proxy-rules.js";
import { nextTick } from "./real-timers.js";
import { alertRecord, alertSecret } from "./tls-alert.js";
import { type Certificate, parseCertificate } from "./x509/certificate.js";
import { hostnameError } from "./x509/names.js";
import { TrustStore } from "./x509/trust.js";

export interface DialTls extends ConnectionOptions, Pick<ClientContexts, "otherContext"> {
  /** The name or address that the server's certificate must be valid for; default: `servername`, or else the host. */
  readonly expectedHost?: string | undefined;
  /** A server's certificate without alternative names is matched by its common name, as Node does and Go does not. */
  readonly acceptsCommonName?: boolean | undefined;
  /** Made from `ca`; given by callers that dial often, so that the authorities are parsed once. */
  readonly trust?: TrustStore | undefined;
  /** Returns why a certificate that is trusted and valid for the host is refused all the same. */
  readonly checkCertificate?: ((certificate: Certificate) => Error | undefined) | undefined;
}

/** Node gives up on an address after 250 ms when the host has another, which a distant server cannot meet. */
const addressAttemptMs = 2000;

/**
 * Servers whose certificate was refused at the last attempt. An alert can only be written to a TCP socket that is opened
 * apart from its TLS socket, and such a pair cannot fall back to a host's other addresses. So only the attempt that
 * follows a refusal is made that way.
 */
const refusedServers = new Set<string>();
const refusedServersMax = 1000;

/** Returns a stream that acts as a connecting socket, or undefined for a target that is reached directly. */
type Tunnels = (target: HostPort) => Duplex | undefined;

let tunnels: Tunnels | undefined;

/** See `useProxy`. */
export function setTunnels(open: Tunnels): void {
  tunnels = open;
}

/**
 * Connects to `{ host, port }` or `{ path }`. A server that is not trusted fails the socket with an error before any
 * application data is sent. While the host is being looked up, the socket does not keep the process alive.
 */
export function dial(target: NetConnectOpts, tls?: DialTls): Socket {
  const tunnel = "port" in target ? tunnels?.({ host: target.host ?? "localhost", port: target.port }) : undefined;
  return connect(target, tls, tunnel as Socket | undefined);
}

/** As `dial`, but never through a proxy. */
export function dialDirectly(target: NetConnectOpts, tls?: DialTls): Socket {
  return connect(target, tls, undefined);
}

function connect(target: NetConnectOpts, tls: DialTls | undefined, tunnel: Socket | undefined): Socket {
  const named = "host" in target && target.host !== undefined && { host: withNamedZone(target.host) };
  const options = {
    lookup,
    autoSelectFamily: true,
    autoSelectFamilyAttemptTimeout: addressAttemptMs,
    ...target,
    ...named,
  };
  if (tls === undefined) return tunnel ?? connectNet(options);
  const host = tls.expectedHost ?? (tls.servername || ("host" in target && target.host) || "localhost");
  const server = "port" in target ? `${target.host} ${target.port}` : target.path;
  const { onread: _, ...tcpOptions } = options;
  const wasRefused = refusedServers.delete(server);
  const tcp = tunnel ?? (wasRefused ? connectNet({ ...tcpOptions, autoSelectFamily: false }) : undefined);
  const socket = connectWithChain(server, tls, (secureContext) =>
    connectTls({
      ...(options as ConnectionOptions),
      ...(secureContext === undefined ? withGoKeySizes(tls) : { ...tls, secureContext }),
      ...(tcp && { socket: tcp }),
      // The handshake carries neither an address nor a final dot. Source: RFC 6066 §3.
      servername: isIP(host) === 0 ? host.replace(/\.$/, "") : "",
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    }),
  );
  if (!(tls.rejectUnauthorized ?? process.env["NODE_TLS_REJECT_UNAUTHORIZED"] !== "0")) return socket;
  let secret: Buffer | undefined;
  if (tcp !== undefined) {
    socket.on("keylog", (line) => {
      secret ??= alertSecret(line, "client");
    });
  }
  // Node emits the event at the point where it would refuse the server itself.
  const verify = (): void => {
    const error = serverError(socket, host, tls);
    socket.authorized = error === undefined;
    if (error === undefined) return;
    const record = secret && alertRecord(socket, "badCertificate", secret);
    if (record !== undefined) tcp?.write(record);
    if (refusedServers.size >= refusedServersMax) refusedServers.clear();
    refusedServers.add(server);
    socket.destroy(error);
  };
  return socket.prependOnceListener("secureConnect", verify);
}

/** The `createConnection` of an HTTP request or agent. `tls` is called for each connection. */
export function httpDialer(tls?: () => DialTls): (request: HttpTarget) => Socket {
  return ({ host, port, socketPath }) =>
    dial(socketPath === undefined ? { host: host ?? "localhost", port: Number(port) } : { path: socketPath }, tls?.());
}

interface HttpTarget {
  readonly host?: string | null | undefined;
  readonly port?: number | string | null | undefined;
  readonly socketPath?: string | undefined;
}

/** The `lookup` option of Node's sockets. */
export const lookup: LookupFunction = (host, { all, family }, callback) => {
  systemResolver.addresses(host).then(
    (found) => {
      const addresses = found.map((address) => ({ address, family: isIP(address) }));
      const first = addresses.find((address) => address.family === family) ?? addresses[0];
      // Outside the promise, so that an exception of the socket's is not taken for a rejection.
      nextTick(callback, null, all === true ? addresses : first?.address, first?.family);
    },
    (error: unknown) => nextTick(callback, error),
  );
};

function serverError(socket: TLSSocket, host: string, tls: DialTls): Error | undefined {
  // Verification may take the certificates off the socket. Bun returns nothing unless the whole chain is asked for.
  const presented = socket.getPeerCertificate(true);
  const untrusted = (tls.trust ?? new TrustStore(tls.ca)).verify(socket, "server");
  if (untrusted !== undefined) return untrusted;
  try {
    if (tls.checkServerIdentity !== undefined) return tls.checkServerIdentity(host, presented);
    const certificate = parseCertificate(presented.raw);
    // Only OpenSSL applies name constraints to a common name, and `authorized` is still its verdict.
    const byCommonName =
      tls.acceptsCommonName === true && socket.authorized && certificate.dnsNames.length === 0 && isIP(host) === 0;
    const isNamed = byCommonName && certificate.x509.checkHost(host.replace(/\.$/, "")) !== undefined;
    return (isNamed ? undefined : hostnameError(certificate, host)) ?? tls.checkCertificate?.(certificate);
  } catch (error) {
    return error as Error;
  }
}
