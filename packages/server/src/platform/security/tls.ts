/**
 * TLS of the listeners and of connections to peers, from files that may be rotated: they are read again when a
 * connection is made, but once a second at most, and a new context is made only when one of them has changed. Which
 * certificates are taken is for tls/certificate-rules.ts to say.
 */

import { constants } from "node:crypto";
import { createSecureContext, type SecureContextOptions, type TLSSocket } from "node:tls";
import type { TlsGuard, TlsSource } from "@etcd-ts/grpc";
import {
  type Certificate,
  canonicalAddress,
  clientContexts,
  commonNameOf,
  type DialTls,
  hostnameError,
  joinHostPort,
  presentedChain,
  revokedSerial,
  type TlsAlert,
  TrustStore,
  withGoKeySizes,
} from "@etcd-ts/grpc";
import type { MemberConfig, TlsFiles, TlsVersion } from "../../config/member-config.js";
import type { Env } from "../../env.js";
import { disallowed, misplaced, revoked, type ShownCertificate } from "../../tls/certificate-rules.js";
import { openSslCiphers } from "../../tls/cipher-suites.js";
import type { ClientCertificates } from "../../tls/client-certificates.js";
import { handshakeFault } from "../../tls/handshake-faults.js";
import type { HttpLogins } from "../../tls/http-logins.js";
import type { PeerTls } from "../network/peer-http.js";
import { checkAuthorityKeySizes, checkOwnKeySize } from "./key-size-check.js";
import { OpenConnections } from "./open-connections.js";
import { trackCertificate, trackLogin } from "./presented-certificate.js";
import { RevocationFile } from "./revocation-file.js";
import { WatchedFiles } from "./watched-files.js";

type TlsEnv = Pick<Env, "dns" | "logger">;

/** The versions and cipher suites that are allowed. */
export type TlsVersions = Pick<MemberConfig, "cipherSuites" | "tlsMaxVersion" | "tlsMinVersion">;

const nodeVersions: Readonly<Record<TlsVersion, "TLSv1.2" | "TLSv1.3">> = { "TLS1.2": "TLSv1.2", "TLS1.3": "TLSv1.3" };

/**
 * What `make` makes of the files of a context: the same object while none of them has changed. Files that are just being
 * replaced, and do not fit each other, change nothing: `make` throws for them. Throws when there has never been a context.
 */
function fromFiles<Options>(
  files: Pick<TlsFiles, "certFile" | "keyFile" | "trustedCaFile">,
  config: TlsVersions,
  make: (options: SecureContextOptions) => Options,
): () => Options {
  const { certFile, keyFile, trustedCaFile } = files;
  const { tlsMaxVersion } = config;
  const ciphers = openSslCiphers(config.cipherSuites);
  const watched = new WatchedFiles([certFile, keyFile, ...(trustedCaFile === "" ? [] : [trustedCaFile])]);
  let seen: readonly Buffer[] | undefined;
  let made: { readonly options: Options } | undefined;
  return () => {
    try {
      const contents = watched.read();
      if (made !== undefined && contents === seen) return made.options;
      seen = contents;
      const [cert, key, ca] = contents;
      if (cert !== undefined) checkOwnKeySize(certFile, cert);
      if (ca !== undefined) checkAuthorityKeySizes(trustedCaFile, ca);
      const options: SecureContextOptions = {
        cert,
        key,
        minVersion: nodeVersions[config.tlsMinVersion],
        ...(tlsMaxVersion === undefined ? {} : { maxVersion: nodeVersions[tlsMaxVersion] }),
        ...(ciphers === undefined ? {} : { ciphers }),
        ...(ca === undefined ? {} : { ca }),
      };
      made = { options: make(withGoKeySizes(options)) };
    } catch (error) {
      if (made === undefined) throw error;
    }
    return made.options;
  };
}

export function verifiesClients(files: TlsFiles): boolean {
  return files.clientCertAuth || files.trustedCaFile !== "";
}

/** Needs `tlsGuard`: it lets every client finish its handshake. */
export function serverTls(files: TlsFiles, config: TlsVersions): TlsSource {
  return fromFiles(files, config, (context) => {
    // Only a check of the files: the listener makes its own context.
    createSecureContext(context);
    return {
      ...context,
      requestCert: verifiesClients(files),
      rejectUnauthorized: false,
      // The guard checks one handshake: a renegotiation could present another certificate, and a resumed session does not
      // present its chain, which may have expired or been revoked since.
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION | (verifiesClients(files) ? constants.SSL_OP_NO_TICKET : 0),
    };
  });
}

/** The authorities in the CA file, or those of the system. A file that cannot be read just now changes nothing. */
function trustSource({ trustedCaFile }: TlsFiles): () => TrustStore {
  const watched = new WatchedFiles(trustedCaFile === "" ? [] : [trustedCaFile]);
  let contents = watched.read();
  let trust = new TrustStore(contents[0]);
  return () => {
    try {
      const current = watched.read();
      if (current !== contents) trust = new TrustStore(current[0]);
      contents = current;
      return trust;
    } catch {
      return trust;
    }
  };
}

export interface GuardOptions {
  /** The log names the port by this. */
  readonly endpoint: "client" | "peer";
  /** Whether a certificate must be good for the address it comes from. */
  readonly checksAddress: boolean;
  /** Keeps the certificates of the clients that are admitted. */
  readonly certificates?: ClientCertificates;
  readonly logins?: HttpLogins;
}

/**
 * Refuses clients whose certificate is not accepted, closes their connections when it is revoked, and logs why.
 * Source: etcd embed/config_logging.go.
 */
export function tlsGuard(files: TlsFiles, env: TlsEnv, options: GuardOptions): TlsGuard {
  const trust = trustSource(files);
  const revocations = files.crlFile === "" ? undefined : new RevocationFile(files.crlFile);
  const logRefusal = (socket: TLSSocket, error: string, level: "debug" | "warn", verb = "rejected"): void => {
    const certificate = shownBy(socket);
    env.logger.log(level, `${verb} connection on ${options.endpoint} endpoint`, {
      "remote-addr": joinHostPort(canonicalAddress(socket.remoteAddress ?? ""), socket.remotePort ?? ""),
      "server-name": typeof socket.servername === "string" ? socket.servername : "",
      ...(certificate && { "ip-addresses": certificate.ipAddresses, "dns-names": certificate.dnsNames }),
      error,
    });
  };
  const handshakeFailed: TlsGuard["handshakeFailed"] = (error, socket) => {
    const isClosed = (error as NodeJS.ErrnoException).code === "ECONNRESET";
    logRefusal(socket, handshakeFault(error), isClosed ? "debug" : "warn");
  };
  if (!verifiesClients(files)) return { admits: async () => true, handshakeFailed };
  const open =
    revocations &&
    new OpenConnections(revocations, (socket, error) => {
      logRefusal(socket, error, "warn", "closed");
      socket.destroy();
    });
  return {
    refuses(socket) {
      const refusal = handshakeRefusal(socket, files, trust());
      // Also for a chain that OpenSSL refused and Go's rules accept: the common name of the client is its user.
      socket.authorized = refusal === undefined;
      if (refusal !== undefined) logRefusal(socket, refusal.error, "warn");
      return refusal?.alert;
    },
    async admits(socket) {
      const error = await laterRefusal(socket, revocations, trust(), env, options).catch(String);
      if (error !== undefined) {
        logRefusal(socket, error, "warn");
        return false;
      }
      open?.add(socket, trust());
      if (options.certificates !== undefined) trackCertificate(socket, trust(), options.certificates);
      if (options.logins !== undefined) trackLogin(socket, options.logins);
      return true;
    },
    handshakeFailed,
  };
}

const alerts: Readonly<Record<string, TlsAlert>> = {
  CERT_HAS_EXPIRED: "certificateExpired",
  CERT_NOT_YET_VALID: "certificateExpired",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "unknownAuthority",
};

/** What Go checks during the handshake, and so reports to the client with an alert. */
function handshakeRefusal(
  socket: TLSSocket,
  files: TlsFiles,
  trust: TrustStore,
): { readonly error: string; readonly alert: TlsAlert } | undefined {
  const certificate = shownBy(socket);
  if (certificate === undefined) {
    return { error: "tls: client didn't provide a certificate", alert: "certificateRequired" };
  }
  const untrusted = trust.verify(socket, "client");
  if (untrusted !== undefined) {
    const alert = alerts[untrusted.code] ?? "badCertificate";
    return { error: `tls: failed to verify certificate: ${untrusted.message}`, alert };
  }
  const error = disallowed(certificate, files);
  return error === undefined ? undefined : { error, alert: "badCertificate" };
}

/** What etcd checks after the handshake. */
async function laterRefusal(
  socket: TLSSocket,
  revocations: RevocationFile | undefined,
  trust: TrustStore,
  env: TlsEnv,
  options: GuardOptions,
): Promise<string | undefined> {
  const certificate = shownBy(socket);
  if (certificate === undefined || !socket.authorized) return "tls: the client's certificate was not verified";
  if (options.checksAddress) {
    const error = await misplaced(certificate, canonicalAddress(socket.remoteAddress ?? ""), env.dns);
    if (error !== undefined) return error;
  }
  if (revocations === undefined) return undefined;
  return revoked(revocations.read(), (serials) => revokedSerial(socket, trust, serials));
}

/** Undefined when the client presented no certificate that can be parsed. */
function shownBy(socket: TLSSocket): ShownCertificate | undefined {
  try {
    const [leaf] = presentedChain(socket);
    return leaf && describe(leaf);
  } catch {
    return undefined;
  }
}

function describe(leaf: Certificate): ShownCertificate {
  return {
    commonName: commonNameOf(leaf),
    dnsNames: leaf.dnsNames,
    ipAddresses: leaf.ipAddresses,
    isValidFor: (host) => hostnameError(leaf, host) === undefined,
  };
}

/** What the settings of outgoing connections were made from. */
const dialContents = new WeakMap<DialTls, SecureContextOptions>();

export function contentsOf(tls: DialTls): SecureContextOptions {
  return dialContents.get(tls) ?? {};
}

function clientTls(files: TlsFiles, config: MemberConfig): () => DialTls {
  const own =
    files.clientCertFile === "" ? files : { ...files, certFile: files.clientCertFile, keyFile: files.clientKeyFile };
  return fromFiles(own, config, (context) => {
    const tls = dialTls(files, context);
    dialContents.set(tls, context);
    return tls;
  });
}

function dialTls(files: TlsFiles, context: SecureContextOptions): DialTls {
  return {
    ...clientContexts(context),
    // With auto TLS the peers' certificates are self-signed too.
    rejectUnauthorized: !files.isSelfSigned,
    trust: new TrustStore(context.ca),
    expectedHost: files.serverName || undefined,
    checkCertificate(certificate) {
      const error = disallowed(describe(certificate), files);
      return error === undefined ? undefined : new Error(error);
    },
  };
}

/**
 * Closes a connection to a peer whose certificate is revoked, at its handshake or later. etcd checks only incoming ones, and
 * so goes on sending its data to whoever holds a revoked key at a member's address.
 */
function outgoingRevocations(files: TlsFiles): PeerTls["dialled"] {
  if (files.crlFile === "") return () => {};
  const trust = trustSource(files);
  const open = new OpenConnections(new RevocationFile(files.crlFile), (socket, error) => {
    socket.destroy(new Error(error));
  });
  return (socket) => socket.once("secureConnect", () => open.addAndCheck(socket as TLSSocket, trust()));
}

/** Both roles of a member among its peers; undefined when no certificate is configured. */
export function peerTls(config: MemberConfig, env: TlsEnv): PeerTls | undefined {
  const files = config.peerTls;
  if (files.certFile === "") return undefined;
  return {
    server: serverTls(files, config),
    client: clientTls(files, config),
    dialled: outgoingRevocations(files),
    guard: tlsGuard(files, env, { endpoint: "peer", checksAddress: !files.skipClientSanVerification }),
  };
}
