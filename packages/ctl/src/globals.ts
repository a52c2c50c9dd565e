/** The flags of all commands, their environment variables, and the client they describe. */

import {
  badArguments,
  discoverEndpoints,
  ExitCode,
  ExitError,
  endpointUrl,
  FlagError,
  type FlagSpec,
  type FlagValues,
  flag,
  type Io,
  intFlag,
  stringFlag,
} from "@etcd-ts/cli";
import { type Credentials, EtcdClient, type EtcdClientOptions, nodeClock } from "@etcd-ts/client";
import type { Connected } from "./context.js";
import { DiagnosticTransport } from "./diagnostic-transport.js";
import { messageOf } from "./error-text.js";
import { logLine } from "./log-line.js";
import { type Format, formats, Printer } from "./printer.js";
import { readTls, type TlsFlags } from "./tls-files.js";

export const globalFlags: readonly FlagSpec[] = [
  { name: "endpoints", type: "strings", default: "127.0.0.1:2379", help: "gRPC endpoints" },
  flag("debug", "enable client-side debug logging"),
  {
    ...stringFlag("write-out", "set the output format (fields, json, protobuf, simple, table)", "simple"),
    short: "w",
    values: formats,
  },
  flag("hex", "print byte strings as hex encoded strings"),
  { name: "dial-timeout", type: "duration", default: "2s", help: "dial timeout for client connections" },
  {
    name: "command-timeout",
    type: "duration",
    default: "5s",
    help: "timeout for short running command (excluding dial timeout)",
  },
  { name: "keepalive-time", type: "duration", default: "2s", help: "keepalive time for client connections" },
  { name: "keepalive-timeout", type: "duration", default: "6s", help: "keepalive timeout for client connections" },
  intFlag(
    "max-request-bytes",
    "client-side request send limit in bytes (if 0, it defaults to 2.0 MiB (2 * 1024 * 1024).)",
  ),
  intFlag("max-recv-bytes", 'client-side response receive limit in bytes (if 0, it defaults to "math.MaxInt32")'),
  flag("insecure-transport", "disable transport security for client connections", { default: "true" }),
  flag("insecure-discovery", "accept insecure SRV records describing cluster endpoints", { default: "true" }),
  flag(
    "insecure-skip-tls-verify",
    "skip server certificate verification (CAUTION: this option should be enabled only for testing purposes)",
  ),
  stringFlag("cert", "identify secure client using this TLS certificate file"),
  stringFlag("key", "identify secure client using this TLS key file"),
  stringFlag("cacert", "verify certificates of TLS-enabled secure servers using this CA bundle"),
  stringFlag(
    "auth-jwt-token",
    "JWT token used for authentication (if this option is used, --user and --password should not be set)",
  ),
  stringFlag("user", "username[:password] for authentication (prompt if password is not supplied)"),
  stringFlag(
    "password",
    "password for authentication (if this option is used, --user option shouldn't include password)",
  ),
  { ...stringFlag("discovery-srv", "domain name to query for SRV records describing cluster endpoints"), short: "d" },
  stringFlag("discovery-srv-name", "service name to query when using DNS discovery"),
];

/** Known, but no flags. */
const otherVariables = new Set(["ETCDCTL_API", "ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"]);

const shadowed =
  "conflicting environment variable is shadowed by corresponding command-line flag (either unset environment variable or disable flag)";

function variableOf({ name }: FlagSpec): string {
  return `ETCDCTL_${name.toUpperCase().replaceAll("-", "_")}`;
}

/** Takes flags that were not given from the environment. Source: etcd pkg/flags/flag.go SetPflagsFromEnv. */
function applyEnvironment(flags: FlagValues, io: Io): void {
  const known = new Set(otherVariables);
  for (const spec of globalFlags) {
    const variable = variableOf(spec);
    known.add(variable);
    const value = io.environment[variable];
    if (value === undefined) continue;
    if (flags.has(spec.name)) {
      logLine(io, "fatal", shadowed, { "environment-variable": variable });
      throw new ExitError(ExitCode.error, "");
    }
    if (value === "") continue;
    try {
      flags.set(spec.name, value);
    } catch (error) {
      if (!(error instanceof FlagError)) throw error;
      // The default endpoint may belong to another cluster.
      if (spec.name === "endpoints") throw badArguments(`${variable}: ${error.message}`);
      // etcdctl goes on with the default without a word.
      logLine(io, "warn", `the value is ignored: ${error.message}`, { "environment-variable": variable });
    }
  }
  for (const name of Object.keys(io.environment)) {
    // Without its value, unlike etcd: it may be a misspelt password's.
    if (!name.startsWith("ETCDCTL_") || known.has(name)) continue;
    logLine(io, "warn", "unrecognized environment variable", { "environment-variable": name });
  }
}

/** What `--debug` tells: every setting, wherever it came from, but no secrets. */
function showSettings(flags: FlagValues, io: Io): void {
  const variables = new Map(globalFlags.map((spec) => [variableOf(spec), flags.shown(spec.name)]));
  for (const name of ["ETCDCTL_PASSWORD", "ETCDCTL_AUTH_JWT_TOKEN"]) {
    if (variables.get(name) !== "") variables.set(name, hidden);
  }
  variables.set("ETCDCTL_USER", flags.string("user").replace(/:.*$/s, `:${hidden}`));
  const lines = Array.from(variables, ([name, value]) => `${name}=${value}\n`);
  io.error(lines.sort().join(""));
}

const hidden = "(hidden)";

export interface Connection extends Connected {
  /** A new client without credentials. */
  anonymous(): EtcdClient;
  close(): void;
}

/** What `Context.connect` promises, in the order in which etcdctl finds mistakes. */
export async function connect(flags: FlagValues, io: Io): Promise<Connection> {
  applyEnvironment(flags, io);
  if (flags.bool("debug")) showSettings(flags, io);
  const endpoints = await readEndpoints(flags, io);
  const tls = tlsFlags(flags);
  const credentials = await readCredentials(flags, io);
  const printer = makePrinter(flags, io);
  const options = { ...clientOptions(flags), credentials, tls: readTls(tls) };
  if (endpoints.length === 0) throw new ExitError(ExitCode.badConnection, "etcdclient: no available endpoints");
  const clients = new Map<string, EtcdClient>();
  const clientNamed = (name: string, asked: readonly string[], make = makeClient): EtcdClient => {
    const client = clients.get(name) ?? make({ ...options, endpoints: asked });
    clients.set(name, client);
    return client;
  };
  return {
    client: clientNamed("all", endpoints),
    clientOf: (...asked) => clientNamed(`members ${asked.join()}`, asked, makeDiagnosticClient),
    clones: (count) => Array.from({ length: count }, (_, i) => clientNamed(`clone ${i}`, endpoints)),
    tls: options.tls,
    needsToken: credentials !== undefined && !("token" in credentials),
    login: credentials === undefined || "token" in credentials ? undefined : credentials,
    anonymous: () => makeClient({ ...options, credentials: undefined, endpoints }),
    printer,
    endpoints,
    timed: { timeoutMs: flags.durationMs("command-timeout") },
    close: () => {
      for (const client of clients.values()) client.close();
    },
  };
}

function makePrinter(flags: FlagValues, io: Io): Printer {
  const format = flags.string("write-out");
  if (!formats.some((known) => known === format)) {
    throw new ExitError(ExitCode.badFeature, "unsupported output format");
  }
  return new Printer(format as Format, flags.bool("hex"), io.out);
}

/** Those that DNS names for `--discovery-srv`; `--endpoints` when there are none. */
async function readEndpoints(flags: FlagValues, io: Io): Promise<readonly string[]> {
  const domain = flags.string("discovery-srv");
  // Scripts that put lists together leave a comma at the end.
  const given = flags
    .strings("endpoints")
    // Only a socket's path can hold a comma. Otherwise the quotes stood around a whole list, as in an environment file.
    .flatMap((endpoint) => (/^unixs?:/.test(endpoint) ? endpoint : endpoint.split(",")))
    .map((endpoint) => endpoint.trim())
    .filter((endpoint) => endpoint !== "");
  if (domain === "") return given;
  const found = (await discoverEndpoints(domain, flags.string("discovery-srv-name"))).map(endpointUrl);
  const taken = found.filter((endpoint) => {
    if (flags.bool("insecure-discovery") || !endpoint.startsWith("http://")) return true;
    io.error(`ignoring discovered insecure endpoint ${JSON.stringify(endpoint)}\n`);
    return false;
  });
  return taken.length === 0 ? given : taken;
}

/** Credentials of the flags; asks for a password that is missing. */
async function readCredentials(flags: FlagValues, io: Io): Promise<Credentials | undefined> {
  const token = flags.string("auth-jwt-token");
  if (token !== "") return { token };
  const user = flags.string("user");
  if (user === "") return undefined;
  return readUser(user, flags.string("password"), () => io.readPassword("Password: "));
}

/** `name:password`, or a name alone whose password is `password` or asked for. */
export async function readUser(
  user: string,
  password: string,
  ask: () => Promise<string>,
): Promise<Credentials | undefined> {
  if (password !== "") return { username: user, password };
  const colon = user.indexOf(":");
  const [username, given] = colon >= 0 ? [user.slice(0, colon), user.slice(colon + 1)] : [user, await ask()];
  // Who has no name or no password is nobody, as for etcd's client.
  return username === "" || given === "" ? undefined : { username, password: given };
}

export function clientOptions(flags: FlagValues): Omit<EtcdClientOptions, "endpoints"> {
  return {
    timeoutMs: 0,
    dialTimeoutMs: flags.durationMs("dial-timeout"),
    // As etcdctl, which tries for the command's whole time.
    waitForReady: true,
    // Go's gRPC does not ping more often than this either.
    keepaliveTimeMs: Math.max(10_000, flags.durationMs("keepalive-time")),
    keepaliveTimeoutMs: flags.durationMs("keepalive-timeout"),
    sendMessageBytesMax: limit(flags.number("max-request-bytes")),
    receiveMessageBytesMax: limit(flags.number("max-recv-bytes")),
  };
}

/** Below 1 it is the client's own. */
function limit(bytes: number): number | undefined {
  return bytes > 0 ? bytes : undefined;
}

export function makeClient(options: EtcdClientOptions): EtcdClient {
  try {
    return new EtcdClient({ ...options, endpoints: options.endpoints.map(withHost) });
  } catch (error) {
    throw badArguments(messageOf(error));
  }
}

function makeDiagnosticClient(options: EtcdClientOptions): EtcdClient {
  const { credentials, timeoutMs, dialTimeoutMs = 0, keepaliveTimeMs = 0, keepaliveTimeoutMs = 0 } = options;
  try {
    const transport = new DiagnosticTransport({
      ...{ ...options, keepaliveTimeMs, keepaliveTimeoutMs },
      ...{ endpoints: options.endpoints.map(withHost), clock: nodeClock, waitForReady: true },
      dialTimeoutMs: Math.max(dialTimeoutMs, dialTimeoutMsMin),
    });
    return new EtcdClient({ transport, credentials, timeoutMs });
  } catch (error) {
    throw badArguments(messageOf(error));
  }
}

/** As for every client that waits for its servers. Source: grpc/grpc doc/connection-backoff.md MIN_CONNECT_TIMEOUT. */
const dialTimeoutMsMin = 20_000;

/** `:2379` is this machine, as for Go. */
function withHost(endpoint: string): string {
  return endpoint.replace(/^(https?:\/\/)?(?=:\d+$)/, "$1127.0.0.1");
}

function tlsFlags(flags: FlagValues): TlsFlags {
  for (const name of ["cert", "key", "cacert"]) {
    if (flags.has(name) && flags.string(name) === "") throw badArguments(`empty string is passed to --${name} option`);
  }
  return {
    cert: flags.string("cert"),
    key: flags.string("key"),
    ca: flags.string("cacert"),
    skipVerify: flags.bool("insecure-skip-tls-verify"),
    isInsecure: flags.bool("insecure-transport"),
    serverName: flags.bool("insecure-discovery") ? "" : flags.string("discovery-srv"),
  };
}
