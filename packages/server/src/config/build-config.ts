/**
 * Turns the values of the flags into a member's configuration, or says why it cannot.
 * Source: etcd server/embed/config.go Validate, server/etcdmain/config.go; the checks run in etcd's order, so that of
 * two mistakes the same one is reported.
 */

import { formatDuration } from "@etcd-ts/cli/go-values";
import type { MemberUrl } from "@etcd-ts/store";
import { cipherSuiteFault } from "../tls/cipher-suites.js";
import { orHourly, parseAutoCompaction } from "./auto-compaction.js";
import { backupSettingsFault } from "./backup-settings.js";
import type { Note } from "./environment.js";
import { type FlagValues, parseFlagText } from "./flag-values.js";
import { type FlagName, flagNames, flagTable } from "./flags.js";
import { InvalidConfig } from "./invalid-config.js";
import { applyJoinDefaults, buildJoin } from "./join-settings.js";
import { buildLogOutputs, buildLogRotation } from "./log-settings.js";
import type {
  DiscoveryConfig,
  HostFacts,
  LogConfig,
  LogLevelName,
  MemberConfig,
  TlsFiles,
  TlsVersion,
  TracingConfig,
} from "./member-config.js";
import { isIpAddress, parseUrlList } from "./member-url.js";
import { accepted, type Parsed, refused } from "./parsed.js";
import { buildPlainSettings } from "./plain-settings.js";
import { secretsOf } from "./shown-values.js";

const electionMsMax = 50_000;

export interface BuildOptions {
  readonly host: HostFacts;
  /** It is true when the values come from a file: the default advertised client URLs then stay. */
  readonly fromFile: boolean;
}

/** Warnings are added to `notes`. */
export function buildConfig(values: FlagValues, options: BuildOptions, notes: Note[]): Parsed<MemberConfig> {
  try {
    return accepted(build(values, options, notes));
  } catch (error) {
    if (error instanceof InvalidConfig) return refused(error.message);
    throw error;
  }
}

function build(values: FlagValues, options: BuildOptions, notes: Note[]): MemberConfig {
  const log = buildLog(values);
  applyJoinDefaults(values, options.host);
  const urls = buildUrls(values, options);
  const join = buildJoin(values, urls.initialAdvertisePeerUrls);
  const initialCluster = join === undefined ? buildInitialCluster(values, urls.initialAdvertisePeerUrls) : "";
  const discovery = buildDiscovery(values, initialCluster);
  checkTicks(values);
  checkAdvertised(values, options);
  const autoCompaction = parseAutoCompaction(
    values.get("auto-compaction-mode"),
    values.get("auto-compaction-retention"),
  );
  if (autoCompaction.kind === "refused") throw new InvalidConfig(autoCompaction.error);
  checkFeatures(values);
  const tls = buildTlsVersions(values);
  const clientTls = buildClientTls(values);
  const peerTls = buildPeerTls(values);
  checkListening({ urls, clientTls, peerTls });
  checkCertificates(peerTls);
  checkCertificates(clientTls);
  checkSupport(values, notes);
  const name = values.get("name");
  if (name === "default") {
    const message = "it isn't recommended to use default name, please set a value for --name";
    notes.push({ level: "warn", message, fields: { name } });
  }
  return {
    ...buildPlainSettings(values, notes),
    name,
    ...urls,
    initialCluster,
    discovery,
    join,
    autoCompaction: values.get("auto-maintenance") ? orHourly(autoCompaction.value) : autoCompaction.value,
    clientTls,
    peerTls,
    ...tls,
    log,
    tracing: buildTracing(values, notes),
  };
}

function buildTracing(values: FlagValues, notes: Note[]): TracingConfig | undefined {
  if (!values.get("enable-distributed-tracing")) return undefined;
  const address = values.get("distributed-tracing-address");
  if (!/^(\[[^\]]+\]|[^:]+):\d+$/.test(address)) {
    const message = "--distributed-tracing-address must be host:port; no traces are exported";
    notes.push({ level: "warn", message, fields: { flag: "distributed-tracing-address" } });
    return undefined;
  }
  return {
    address,
    serviceName: values.get("distributed-tracing-service-name"),
    instanceId: values.get("distributed-tracing-instance-id"),
    samplesPerMillion: values.get("distributed-tracing-sampling-rate"),
  };
}

/** Source: etcd server/etcdmain/config.go deprecatedFlags. */
const deprecations: Partial<Record<FlagName, string>> = {
  "max-snapshots": "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.",
  "v2-deprecation":
    "--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is enforced, ignoring user input.",
};

/** Warns of flags that have no effect. */
function checkSupport(values: FlagValues, notes: Note[]): void {
  for (const flag of flagNames) {
    if (flagTable[flag].support === "full" || !values.isSet(flag)) continue;
    notes.push({ level: "warn", message: deprecations[flag] ?? "this flag has no effect", fields: { flag } });
  }
}

function hasDefault(values: FlagValues, flag: FlagName): boolean {
  const parsed = parseFlagText(flagTable[flag], flagTable[flag].default);
  return parsed.kind === "ok" && JSON.stringify(values.get(flag)) === JSON.stringify(parsed.value);
}

/** Source: go.uber.org/zap/zapcore/level.go. */
const logLevels: ReadonlyMap<string, LogLevelName> = new Map([
  ["", "info"],
  ["debug", "debug"],
  ["info", "info"],
  ["warn", "warn"],
  ["warning", "warn"],
  ["error", "error"],
  ["dpanic", "panic"],
  ["panic", "panic"],
  ["fatal", "fatal"],
]);

function buildLog(values: FlagValues): LogConfig {
  const logger = values.get("logger");
  if (logger !== "zap") throw new InvalidConfig(`unknown logger option ${JSON.stringify(logger)}`);
  const format = values.get("log-format") || "json";
  if (format !== "json" && format !== "console") {
    throw new InvalidConfig(`unknown log format: ${format}, supported values json, console`);
  }
  const level = logLevels.get(values.get("log-level").toLowerCase());
  if (level === undefined) throw new InvalidConfig(`unrecognized level: ${JSON.stringify(values.get("log-level"))}`);
  const outputs = values.get("log-outputs");
  const rotation = values.get("enable-log-rotation")
    ? buildLogRotation(outputs, values.get("log-rotation-config-json"))
    : undefined;
  const secrets = secretsOf(values);
  return { level, format, outputs: buildLogOutputs(outputs), rotation, ...(secrets.length > 0 && { secrets }) };
}

type Urls = Pick<
  MemberConfig,
  | "advertiseClientUrls"
  | "initialAdvertisePeerUrls"
  | "listenClientHttpUrls"
  | "listenClientUrls"
  | "listenMetricsUrls"
  | "listenPeerUrls"
>;

function buildUrls(values: FlagValues, { host }: BuildOptions): Urls {
  const listenPeerUrls = bindable(values.get("listen-peer-urls"));
  const listenClientUrls = bindable(values.get("listen-client-urls"));
  const listenClientHttpUrls = bindable(values.get("listen-client-http-urls"));
  const listenMetricsUrls = bindable(values.get("listen-metrics-urls"));
  const peerUrls = values.get("initial-advertise-peer-urls");
  const clientUrls = values.get("advertise-client-urls");
  checkReachable(peerUrls, { flag: "initial-advertise-peer-urls", form: '"host:port"' });
  const clientForm = 'in the format "host:port", "unix:/path/to/socket" or "unixs:/path/to/socket"';
  checkReachable(clientUrls, { flag: "advertise-client-urls", form: clientForm });
  return {
    listenPeerUrls,
    listenClientUrls,
    listenClientHttpUrls,
    listenMetricsUrls,
    initialAdvertisePeerUrls: reachable(
      peerUrls,
      listenPeerUrls,
      hasDefault(values, "initial-advertise-peer-urls"),
      host,
    ),
    advertiseClientUrls: reachable(clientUrls, listenClientUrls, hasDefault(values, "advertise-client-urls"), host),
  };
}

/** A listener's host must be an address of this machine, so names other than localhost are refused. */
function bindable(urls: readonly MemberUrl[]): readonly MemberUrl[] {
  for (const { scheme, host, text } of urls) {
    if (scheme === "unix" || scheme === "unixs" || host === "localhost") continue;
    if (!isIpAddress(host)) throw new InvalidConfig(`expected IP in URL for binding (${text})`);
  }
  return urls;
}

function checkReachable(
  urls: readonly MemberUrl[],
  { flag, form }: { readonly flag: FlagName; readonly form: string },
): void {
  const bad = urls.find((url) => url.host === "");
  if (bad === undefined) return;
  const all = urls.map((url) => url.text).join(",");
  throw new InvalidConfig(`--${flag} ${JSON.stringify(all)} must be ${form} (unexpected empty host (${bad.text}))`);
}

/** A default `localhost` that is advertised while listening on all addresses becomes this machine's address. */
function reachable(
  advertised: readonly MemberUrl[],
  listening: readonly MemberUrl[],
  isDefault: boolean,
  host: HostFacts,
): readonly MemberUrl[] {
  const [first] = listening;
  if (!isDefault || first?.host !== "0.0.0.0") return advertised;
  const { defaultHost } = host;
  if (defaultHost === undefined) return advertised;
  const result = parseUrlList(`http://${defaultHost.includes(":") ? `[${defaultHost}]` : defaultHost}:${first.port}`);
  return result.kind === "ok" ? result.value : advertised;
}

function buildInitialCluster(values: FlagValues, peerUrls: readonly MemberUrl[]): string {
  const text = values.get("initial-cluster");
  const name = values.get("name");
  const hasV2Discovery = /^https?:/i.test(values.textOf("discovery") ?? "");
  const isDiscovered =
    hasV2Discovery || values.get("discovery-srv") !== "" || values.get("discovery-endpoints").length > 0;
  if (isDiscovered && !values.isSet("initial-cluster")) return "";
  if (name === "default" || !hasDefault(values, "initial-cluster")) return text;
  return peerUrls.map((url) => `${name}=${url.text}`).join(",");
}

function buildDiscovery(values: FlagValues, initialCluster: string): DiscoveryConfig | undefined {
  const token = values.get("discovery-token");
  const endpoints = values.get("discovery-endpoints");
  const sources = [initialCluster !== "", values.get("discovery-srv") !== "", endpoints.length > 0];
  if (sources.filter(Boolean).length > 1) {
    throw new InvalidConfig(
      'multiple discovery or bootstrap flags are set. Choose one of "initial-cluster", "discovery-endpoints" or "discovery-srv"',
    );
  }
  if ((token !== "") !== endpoints.length > 0) {
    throw new InvalidConfig("both --discovery-token and --discovery-endpoints must be set");
  }
  if (endpoints.some((endpoint) => endpoint.trim() === "")) {
    throw new InvalidConfig("--discovery-endpoints must not contain empty endpoints");
  }
  if (endpoints.length === 0) return undefined;
  return {
    token,
    endpoints,
    dialTimeoutMs: values.get("discovery-dial-timeout"),
    requestTimeoutMs: values.get("discovery-request-timeout"),
    keepaliveTimeMs: values.get("discovery-keepalive-time"),
    keepaliveTimeoutMs: values.get("discovery-keepalive-timeout"),
    insecureTransport: values.get("discovery-insecure-transport"),
    insecureSkipVerify: values.get("discovery-insecure-skip-tls-verify"),
    cert: values.get("discovery-cert"),
    key: values.get("discovery-key"),
    caCert: values.get("discovery-cacert"),
    user: values.get("discovery-user"),
    password: values.get("discovery-password"),
  };
}

function checkTicks(values: FlagValues): void {
  const heartbeat = values.get("heartbeat-interval");
  const election = values.get("election-timeout");
  const backupFault = backupSettingsFault(values);
  if (backupFault !== undefined) throw new InvalidConfig(backupFault);
  if (heartbeat === 0) throw new InvalidConfig("--heartbeat-interval must be >0 (set to 0ms)");
  if (election === 0) throw new InvalidConfig("--election-timeout must be >0 (set to 0ms)");
  if (election < 5 * heartbeat) {
    throw new InvalidConfig(
      `--election-timeout[${election}ms] should be at least as 5 times as --heartbeat-interval[${heartbeat}ms]`,
    );
  }
  if (election > electionMsMax) {
    throw new InvalidConfig(
      `--election-timeout[${election}ms] is too long, and should be set less than ${electionMsMax}ms`,
    );
  }
}

/** Clients could not reach a member that listens elsewhere but still advertises the default. */
function checkAdvertised(values: FlagValues, { fromFile }: BuildOptions): void {
  if (!fromFile && values.isSet("listen-client-urls") && !values.isSet("advertise-client-urls")) {
    throw new InvalidConfig("--advertise-client-urls is required when --listen-client-urls is set explicitly");
  }
}

function checkFeatures(values: FlagValues): void {
  const compactHashCheck = values.get("compact-hash-check-time");
  if (compactHashCheck <= 0) {
    throw new InvalidConfig(`--compact-hash-check-time must be >0 (set to ${formatDuration(compactHashCheck)})`);
  }
  const samplingRate = values.get("distributed-tracing-sampling-rate");
  if (values.get("enable-distributed-tracing") && (samplingRate < 0 || samplingRate > 1_000_000)) {
    throw new InvalidConfig("--distributed-tracing-sampling-rate must be from 0 to 1000000");
  }
  const gates = values.get("feature-gates");
  if (gates.LeaseCheckpointPersist && !gates.LeaseCheckpoint) {
    throw new InvalidConfig(
      "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint",
    );
  }
  const memoryLimit = values.get("memory-limit-bytes");
  if (memoryLimit !== 0 && memoryLimit < 16 * 2 ** 20) {
    throw new InvalidConfig(`--memory-limit-bytes counts bytes and must be 0 or at least 16 MiB, not ${memoryLimit}`);
  }
  const priority = values.get("leader-priority");
  if (priority < 0 || priority > 1000) {
    throw new InvalidConfig(`--leader-priority must be from 0 to 1000, not ${priority}`);
  }
  if (values.get("max-learners") < 0) throw new InvalidConfig("--max-learners must be >=0");
  if (values.get("memory") && values.get("force-new-cluster")) {
    throw new InvalidConfig("--force-new-cluster needs data, which --memory does not keep");
  }
  if (values.get("memory") && (values.get("auto-tls") || values.get("peer-auto-tls"))) {
    throw new InvalidConfig(
      "--auto-tls and --peer-auto-tls keep their certificates on a disk, which --memory does not touch",
    );
  }
}

function buildTlsVersions(values: FlagValues): Pick<MemberConfig, "tlsMaxVersion" | "tlsMinVersion"> {
  const tlsMinVersion = parseTlsVersion(values.get("tls-min-version"));
  const tlsMaxVersion = parseTlsVersion(values.get("tls-max-version"));
  if (tlsMinVersion === "TLS1.3" && tlsMaxVersion === "TLS1.2") {
    throw new InvalidConfig(`min version (${tlsMinVersion}) is greater than max version (${tlsMaxVersion})`);
  }
  const suites = values.get("cipher-suites");
  if (tlsMinVersion === "TLS1.3" && suites.length > 0) {
    throw new InvalidConfig("cipher suites cannot be configured when only TLS1.3 is enabled");
  }
  for (const suite of suites) {
    const fault = cipherSuiteFault(suite);
    if (fault !== undefined) throw new InvalidConfig(fault);
  }
  return { tlsMinVersion: tlsMinVersion ?? "TLS1.2", tlsMaxVersion };
}

function checkCertificates(tls: TlsFiles): void {
  const { certFile, keyFile, clientCertFile, clientKeyFile, allowedCommonNames, allowedHostnames } = tls;
  if (certFile === "" && keyFile === "") return;
  if ((clientCertFile === "") !== (clientKeyFile === "")) {
    const found = `key: ${clientKeyFile}, cert: ${clientCertFile}]`;
    throw new InvalidConfig(`ClientKeyFile and ClientCertFile must both be present or both absent: ${found}`);
  }
  if (allowedCommonNames.length > 0 && allowedHostnames.length > 0) {
    const both = `cns=[${quoted(allowedCommonNames)}], hostnames=[${quoted(allowedHostnames)}]`;
    throw new InvalidConfig(`AllowedCNs and AllowedHostnames are mutually exclusive (${both})`);
  }
}

function quoted(texts: readonly string[]): string {
  return texts.map((text) => JSON.stringify(text)).join(" ");
}

function parseTlsVersion(text: string): TlsVersion | undefined {
  if (text === "") return undefined;
  if (text === "TLS1.2" || text === "TLS1.3") return text;
  throw new InvalidConfig(`unexpected TLS version ${JSON.stringify(text)} (must be one of: TLS1.2, TLS1.3)`);
}

function buildClientTls(values: FlagValues): TlsFiles {
  return {
    certFile: values.get("cert-file"),
    keyFile: values.get("key-file"),
    clientCertFile: values.get("client-cert-file"),
    clientKeyFile: values.get("client-key-file"),
    clientCertAuth: values.get("client-cert-auth"),
    crlFile: values.get("client-crl-file"),
    trustedCaFile: values.get("trusted-ca-file"),
    autoTls: values.get("auto-tls"),
    allowedCommonNames: [],
    allowedHostnames: values.get("client-cert-allowed-hostname"),
    skipClientSanVerification: false,
    isSelfSigned: false,
    serverName: "",
  };
}

function buildPeerTls(values: FlagValues): TlsFiles {
  return {
    certFile: values.get("peer-cert-file"),
    keyFile: values.get("peer-key-file"),
    clientCertFile: values.get("peer-client-cert-file"),
    clientKeyFile: values.get("peer-client-key-file"),
    clientCertAuth: values.get("peer-client-cert-auth"),
    crlFile: values.get("peer-crl-file"),
    trustedCaFile: values.get("peer-trusted-ca-file"),
    autoTls: values.get("peer-auto-tls"),
    allowedCommonNames: values.get("peer-cert-allowed-cn"),
    allowedHostnames: values.get("peer-cert-allowed-hostname"),
    skipClientSanVerification: values.get("peer-skip-client-san-verification"),
    isSelfSigned: false,
    serverName: "",
  };
}

interface Listening {
  readonly urls: Urls;
  readonly clientTls: TlsFiles;
  readonly peerTls: TlsFiles;
}

function checkListening({ urls, clientTls, peerTls }: Listening): void {
  checkKeyPair(
    urls.listenPeerUrls,
    peerTls,
    "TLS key/cert (--peer-cert-file, --peer-key-file) must be provided for peer url",
  );
  const clientUrls = [...urls.listenClientUrls, ...urls.listenClientHttpUrls];
  checkKeyPair(clientUrls, clientTls, "TLS key/cert (--cert-file, --key-file) must be provided for client url");
  if (withoutKeyPair(urls.listenMetricsUrls, clientTls) !== undefined) {
    throw new InvalidConfig("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url");
  }
  for (const url of urls.listenClientHttpUrls) {
    if (!urls.listenClientUrls.some((other) => other.text === url.text)) continue;
    throw new InvalidConfig(
      `cannot bind both --listen-client-urls and --listen-client-http-urls on the same url ${url.text}`,
    );
  }
}

function checkKeyPair(urls: readonly MemberUrl[], tls: TlsFiles, message: string): void {
  const url = withoutKeyPair(urls, tls);
  if (url !== undefined) throw new InvalidConfig(`${message} ${url.text} with HTTPS scheme`);
}

/** The first URL that needs a certificate and has none. */
function withoutKeyPair(urls: readonly MemberUrl[], tls: TlsFiles): MemberUrl | undefined {
  if (tls.autoTls || (tls.certFile !== "" && tls.keyFile !== "")) return undefined;
  return urls.find(({ scheme }) => scheme === "https" || scheme === "unixs");
}
