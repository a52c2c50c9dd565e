/**
 * The flags of `etcd grpc-proxy start`, and what is wrong with them.
 *
 * Source: etcd server/etcdmain/grpc_proxy.go.
 */

import { ExitCode, ExitError, type FlagSpec, type FlagValues, flag, intFlag, stringFlag } from "@etcd-ts/cli";
import type { TlsFiles, TlsVersion, TlsVersions } from "@etcd-ts/server/internal";
import { cipherSuiteFault } from "@etcd-ts/server/internal";

const duration = (name: string, text: string, value: string): FlagSpec => ({
  name,
  type: "duration",
  default: value,
  help: text,
});
const number = (name: string, text: string, value: string): FlagSpec => ({
  name,
  type: "uint",
  default: value,
  help: text,
});
const list = (name: string, text: string, value = ""): FlagSpec => ({
  name,
  type: "strings",
  default: value,
  help: text,
});

export const proxyFlags: readonly FlagSpec[] = [
  stringFlag("listen-addr", "listen address", "127.0.0.1:23790"),
  stringFlag("discovery-srv", "domain name to query for SRV records describing cluster endpoints"),
  stringFlag("discovery-srv-name", "service name to query when using DNS discovery"),
  stringFlag("metrics-addr", "listen for endpoint /metrics requests on an additional interface"),
  flag("insecure-discovery", "accept insecure SRV records"),
  list("endpoints", "comma separated etcd cluster endpoints", "127.0.0.1:2379"),
  duration("endpoints-auto-sync-interval", "etcd endpoints auto sync interval (disabled by default)", "0s"),
  stringFlag("advertise-client-url", "advertise address to register (must be reachable by client)", "127.0.0.1:23790"),
  stringFlag("resolver-prefix", "prefix to use for registering proxy (must be shared with other grpc-proxy members)"),
  intFlag("resolver-ttl", "specify TTL, in seconds, when registering proxy endpoints"),
  stringFlag("namespace", "string to prefix to all keys for namespacing requests"),
  flag("enable-pprof", "has no effect"),
  stringFlag("data-dir", "Data directory for persistent data", "default.proxy"),
  intFlag("max-send-bytes", "message send limits in bytes", "1572864"),
  intFlag("max-recv-bytes", "message receive limits in bytes", "2147483647"),
  duration("dial-keepalive-time", "keepalive time for client(grpc-proxy) connections (0 to disable).", "0s"),
  duration("dial-keepalive-timeout", "keepalive timeout for client(grpc-proxy) connections.", "20s"),
  flag("permit-without-stream", "has no effect"),
  stringFlag("cert", "identify secure connections with etcd servers using this TLS certificate file"),
  stringFlag("key", "identify secure connections with etcd servers using this TLS key file"),
  stringFlag("cacert", "verify certificates of TLS-enabled secure etcd servers using this CA bundle"),
  flag("insecure-skip-tls-verify", "skip authentication of etcd server TLS certificates (for testing only)"),
  stringFlag("cert-file", "identify secure connections to the proxy using this TLS certificate file"),
  stringFlag("key-file", "identify secure connections to the proxy using this TLS key file"),
  stringFlag("trusted-ca-file", "verify certificates of TLS-enabled secure proxy using this CA bundle"),
  flag("auto-tls", "proxy TLS using generated certificates"),
  stringFlag("client-crl-file", "proxy client certificate revocation list file."),
  number("self-signed-cert-validity", "The validity period of the proxy certificates, unit is year", "1"),
  list("listen-cipher-suites", "Comma-separated list of supported TLS cipher suites between client/proxy"),
  stringFlag("tls-min-version", "Minimum TLS version supported by grpc proxy: TLS1.2, TLS1.3.", "TLS1.2"),
  stringFlag("tls-max-version", "Maximum TLS version supported by grpc proxy: TLS1.2, TLS1.3 (empty: the highest)."),
  flag("experimental-serializable-ordering", "Ensure serializable reads have monotonically increasing store revisions"),
  stringFlag("experimental-leasing-prefix", "is not supported"),
  flag("experimental-enable-grpc-logging", "has no effect"),
  flag("debug", "Enable debug-level logging for grpc-proxy."),
  number("max-concurrent-streams", "Maximum concurrent streams that each client can open at a time.", "4294967295"),
  duration(
    "grpc-keepalive-min-time",
    "Minimum interval duration that a client should wait before pinging proxy.",
    "5s",
  ),
  duration("grpc-keepalive-interval", "Interval of pings to a client that is silent (0 to disable).", "2h0m0s"),
  duration("grpc-keepalive-timeout", "Wait before closing a non-responsive connection (0 to disable).", "20s"),
];

/** Accepted, since units have them, and logged. */
export const withoutEffect: readonly string[] = [
  "enable-pprof",
  "experimental-enable-grpc-logging",
  "permit-without-stream",
];

/** The first thing that speaks against a start; undefined when nothing does. */
export function faultOf(flags: FlagValues): string | undefined {
  const [prefix, ttl] = [flags.string("resolver-prefix"), flags.number("resolver-ttl")];
  if (prefix !== "" && ttl < 1) return `invalid resolver-ttl ${ttl}`;
  if (prefix === "" && ttl > 0) return 'invalid resolver-prefix ""';
  if (prefix !== "" && flags.string("advertise-client-url") === "") return 'invalid advertise-client-url ""';
  if (flags.bool("auto-tls") && flags.number("self-signed-cert-validity") === 0)
    return "selfSignedCertValidity is invalid,it should be greater than 0";
  const metrics = flags.string("metrics-addr");
  if (metrics !== "" && !URL.canParse(metrics)) return `metrics-addr ${JSON.stringify(metrics)} is not a URL`;
  const [lowest, highest] = [flags.string("tls-min-version"), flags.string("tls-max-version")];
  if (!isTlsVersion(lowest)) return `tls-min-version is invalid: unexpected TLS version ${JSON.stringify(lowest)}`;
  if (!isTlsVersion(highest)) return `tls-max-version is invalid: unexpected TLS version ${JSON.stringify(highest)}`;
  if (highest !== "" && lowest > highest) return `min version (${lowest}) is greater than max version (${highest})`;
  const suites = flags.strings("listen-cipher-suites");
  if (lowest === "TLS1.3" && suites.length > 0) return "cipher suites cannot be configured when only TLS1.3 is enabled";
  if (flags.string("client-crl-file") !== "" && flags.string("trusted-ca-file") === "")
    return "--client-crl-file has no effect while no certificate is asked for; set --trusted-ca-file, or remove --client-crl-file";
  // Who writes past such a proxy would have to know of it.
  if (flags.string("experimental-leasing-prefix") !== "") return "--experimental-leasing-prefix is not supported";
  return suites.map(cipherSuiteFault).find((fault) => fault !== undefined);
}

function isTlsVersion(text: string): boolean {
  return text === "" || text === "TLS1.2" || text === "TLS1.3";
}

/** What clients are shown; undefined: they are served in the clear, unless certificates are to be made. */
export function listenTls(flags: FlagValues): TlsFiles | undefined {
  const [certFile, keyFile] = [flags.string("cert-file"), flags.string("key-file")];
  const trustedCaFile = flags.string("trusted-ca-file");
  const isGiven = certFile !== "" || keyFile !== "" || trustedCaFile !== "";
  if (!isGiven && !flags.bool("auto-tls")) return undefined;
  if (isGiven && (certFile === "" || keyFile === "")) {
    const files = `[key: ${keyFile}, cert: ${certFile}]`;
    throw new ExitError(ExitCode.error, `KeyFile and CertFile must both be present${files}`);
  }
  return {
    ...{ certFile, keyFile, trustedCaFile },
    ...{ clientCertFile: "", clientKeyFile: "", clientCertAuth: trustedCaFile !== "" },
    ...{ crlFile: flags.string("client-crl-file"), autoTls: !isGiven, isSelfSigned: false, serverName: "" },
    ...{ allowedCommonNames: [], allowedHostnames: [], skipClientSanVerification: false },
  };
}

export function tlsVersions(flags: FlagValues): TlsVersions {
  return {
    cipherSuites: flags.strings("listen-cipher-suites"),
    tlsMinVersion: (flags.string("tls-min-version") || "TLS1.2") as TlsVersion,
    tlsMaxVersion: (flags.string("tls-max-version") || undefined) as TlsVersion | undefined,
  };
}
