/**
 * Which certificates a client sends. Go sends those in the certificate file. OpenSSL adds the issuers of a single
 * certificate from the CA file, and a server refuses the client when the serial number of one of them is on its
 * revocation list, whichever certificate that entry was meant for. So a client has two chains, with and without the
 * issuers, and sends the second to a server that has refused the first. It begins without them only where the CA file
 * has several authorities, whose serial numbers are the ones that collide in practice.
 */
import { type EventEmitter, errorMonitor } from "node:events";
import { createSecureContext, type SecureContext, type SecureContextOptions, type TLSSocket } from "node:tls";
import { withGoKeySizes } from "./key-sizes.js";

export interface ClientContexts {
  readonly secureContext: SecureContext;
  /** The context with the other chain, where there is one. */
  readonly otherContext?: (() => SecureContext) | undefined;
}

/** Throws when the options are not valid. */
export function clientContexts(given: SecureContextOptions): ClientContexts {
  const options = withGoKeySizes(given);
  const cert = String(options.cert ?? "");
  if (countIn(cert) !== 1 || options.ca === undefined) return { secureContext: createSecureContext(options) };
  // Node has no option for SSL_MODE_NO_AUTO_CHAIN, but OpenSSL adds nothing to a chain of two. Servers ignore the copy.
  const withoutIssuers = { ...options, cert: `${cert}\n${cert}` };
  const [first, second] = countIn(String(options.ca)) > 1 ? [withoutIssuers, options] : [options, withoutIssuers];
  let other: SecureContext | undefined;
  return { secureContext: createSecureContext(first), otherContext: () => (other ??= createSecureContext(second)) };
}

function countIn(pem: string): number {
  return pem.match(/-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/g)?.length ?? 0;
}

const serversThatRefused = new Set<string>();
const serversMax = 1000;
const refusedSockets = new WeakSet<object>();

/** Whether the server has ended this connection as if it refused the chain, so that another attempt is worth making. */
export function wasChainRefused(socket: object | null | undefined): boolean {
  return socket !== null && socket !== undefined && refusedSockets.has(socket);
}

/**
 * Whether the server has said so with an alert. It has then read nothing from the connection, so that even a request
 * with an effect can be sent again.
 */
export function wasChainRefusedByAlert(socket: object | null | undefined, error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException | undefined)?.code ?? "";
  return wasChainRefused(socket) && /^ERR_SSL_.*_ALERT_.*(CERTIFICATE|UNKNOWN_CA)/.test(code);
}

/** Calls `connect` with the context for this server. If the server refuses it, the next connection gets the other one. */
export function connectWithChain(
  server: string,
  { secureContext, otherContext }: { readonly [Name in keyof ClientContexts]?: ClientContexts[Name] | undefined },
  connect: (context: SecureContext | undefined) => TLSSocket,
): TLSSocket {
  if (otherContext === undefined) return connect(secureContext);
  const sendsOther = serversThatRefused.has(server);
  const socket = connect(sendsOther ? otherContext() : secureContext);
  // Not every server sends an alert: some only close the connection before their first byte of application data.
  const onEndedByServer = (): void => {
    if (socket.bytesRead > 0) return;
    refusedSockets.add(socket);
    if (serversThatRefused.size >= serversMax) serversThatRefused.clear();
    if (sendsOther) serversThatRefused.delete(server);
    else serversThatRefused.add(server);
  };
  (socket as EventEmitter).once(errorMonitor, ({ code = "" }: NodeJS.ErrnoException) => {
    if (/^(ECONNRESET|EPIPE|ERR_SSL_)/.test(code)) onEndedByServer();
  });
  return socket.once("end", onEndedByServer);
}
