/**
 * Which certificates a client sends. Go sends those in the certificate file. OpenSSL adds the issuers of a single
 * certificate from the CA file, and a server refuses the client when the serial number of one of them is on its revocation
 * list, whoever it was revoked for. So the issuers are added only for a server that has refused the client without them.
 */
import { type EventEmitter, errorMonitor } from "node:events";
import { createSecureContext, type SecureContext, type SecureContextOptions, type TLSSocket } from "node:tls";

export interface ClientContexts {
  readonly secureContext: SecureContext;
  /** The context that adds issuers from the CA file, where that makes a difference. */
  readonly completingContext?: (() => SecureContext) | undefined;
}

/** Throws when the options are not valid. */
export function clientContexts(options: SecureContextOptions): ClientContexts {
  const cert = String(options.cert ?? "");
  const isSingle = cert.match(/-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/g)?.length === 1;
  if (!isSingle || options.ca === undefined) return { secureContext: createSecureContext(options) };
  let completing: SecureContext | undefined;
  return {
    // Node has no option for SSL_MODE_NO_AUTO_CHAIN, but OpenSSL adds nothing to a chain of two. Servers ignore the copy.
    secureContext: createSecureContext({ ...options, cert: `${cert}\n${cert}` }),
    completingContext: () => (completing ??= createSecureContext(options)),
  };
}

const serversThatNeedIssuers = new Set<string>();
const serversMax = 1000;

/** Calls `connect` with the context for this server. If the server refuses it, the next connection gets the other one. */
export function connectWithChain(
  server: string,
  { secureContext, completingContext }: { readonly [Name in keyof ClientContexts]?: ClientContexts[Name] | undefined },
  connect: (context: SecureContext | undefined) => TLSSocket,
): TLSSocket {
  if (completingContext === undefined) return connect(secureContext);
  const addsIssuers = serversThatNeedIssuers.has(server);
  const socket = connect(addsIssuers ? completingContext() : secureContext);
  // Not every server sends an alert: some only close the connection before their first byte of application data.
  const onEndedByServer = (): void => {
    if (socket.bytesRead > 0) return;
    if (serversThatNeedIssuers.size >= serversMax) serversThatNeedIssuers.clear();
    if (addsIssuers) serversThatNeedIssuers.delete(server);
    else serversThatNeedIssuers.add(server);
  };
  (socket as EventEmitter).once(errorMonitor, ({ code = "" }: NodeJS.ErrnoException) => {
    if (/^(ECONNRESET|EPIPE|ERR_SSL_)/.test(code)) onEndedByServer();
  });
  return socket.once("end", onEndedByServer);
}
