/**
 * `etcd grpc-proxy start`: stands before a cluster for many clients. Watches of the same range become one, keys may lie
 * under a prefix, responses can be kept from going back in time; all other calls are passed on.
 *
 * Source: etcd server/etcdmain/grpc_proxy.go.
 */

import { X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { cluster, isEtcdError, watch } from "@etcd-ts/api";
import {
  type Command,
  ExitCode,
  ExitError,
  endpointUrl,
  type FlagValues,
  type Invocation,
  shownUrl,
  textOf,
} from "@etcd-ts/cli";
import {
  EtcdClient,
  Namespace,
  nodeClock,
  SocketTransport,
  type TlsOptions,
  type Transport,
  toBytes,
} from "@etcd-ts/client";
import { GrpcServer, type HttpHandler, type PortService, type ServiceTable, setLongInterval } from "@etcd-ts/grpc";
import type { Logger } from "@etcd-ts/server/internal";
import {
  nodeDns,
  notifyReady,
  reflectionServices,
  selfSignedFiles,
  serverTls,
  tlsGuard,
} from "@etcd-ts/server/internal";
import { discover, hostAndPort } from "../addresses.js";
import { type ClientLimits, createClientLimits } from "../client-limits.js";
import { proxyLogger } from "../logger.js";
import { forwardingServices } from "./forward.js";
import { createProxyHttp } from "./http.js";
import { keepRegistered, memberListHandler } from "./members.js";
import { RangePacer } from "./range-pacer.js";
import { RevisionOrder } from "./revision-order.js";
import { faultOf, listenTls, proxyFlags, tlsVersions, withoutEffect } from "./settings.js";
import { SharedWatches } from "./shared-watches.js";
import { watchHandler } from "./watch-service.js";

const dialTimeoutMs = 5_000;
const retryMs = 1_000;
/** Etcd's proxy takes requests as large as gRPC does by itself. */
const requestBytesMin = 4 * 1024 * 1024;

export const grpcProxyCommand: Command<Invocation> = {
  name: "start",
  short: "start the grpc proxy",
  flags: proxyFlags,
  run: async ({ flags, io }) => {
    const fault = faultOf(flags);
    if (fault !== undefined) {
      io.error(`${fault}\n`);
      throw new ExitError(ExitCode.error, "");
    }
    const level = flags.bool("debug") ? "debug" : "info";
    const logger = proxyLogger(level);
    for (const name of withoutEffect) if (flags.has(name)) logger.log("warn", `--${name} has no effect`);
    await startProxy(flags, logger);
    const socketPath = io.environment["NOTIFY_SOCKET"];
    if (socketPath !== undefined) await notifyReady(socketPath, logger);
    // Until a signal ends the process.
    await new Promise(() => {});
  },
};

async function startProxy(flags: FlagValues, logger: Logger): Promise<void> {
  const tls = clusterTls(flags);
  const transport = await clusterTransport(flags, tls, logger);
  const client = new EtcdClient({ transport });
  const watches = new SharedWatches(client);
  const order = flags.bool("experimental-serializable-ordering") ? await recoveredOrder(client, logger) : undefined;
  const registry = {
    ...{ client, logger, advertised: flags.string("advertise-client-url") },
    ...{ prefix: flags.string("resolver-prefix"), ttl: flags.number("resolver-ttl") },
  };
  const clients = createClientLimits(logger);
  const services: ServiceTable = new Map([
    ...forwardingServices({ transport, order, pacer: new RangePacer(clients.pressure) }),
    ...reflectionServices,
    [watch.watch.path, watchHandler(watches, (call) => clients.pressure.reportFullWatchStream(call))],
    ...(registry.advertised === "" ? [] : [[cluster.memberList.path, memberListHandler(registry)] as const]),
  ]);
  const http = createProxyHttp({ client, tls, watches, logger, pressure: clients.metrics });
  await listen(flags, logger, { services, http, clients });
  if (registry.prefix !== "") void keepRegistered(registry);
  const syncMs = flags.durationMs("endpoints-auto-sync-interval");
  if (syncMs > 0) setLongInterval(() => void syncEndpoints(client, logger), syncMs);
}

async function clusterTransport(flags: FlagValues, tls: TlsOptions | undefined, logger: Logger): Promise<Transport> {
  const discovery = {
    domain: flags.string("discovery-srv"),
    serviceName: flags.string("discovery-srv-name"),
    isInsecure: flags.bool("insecure-discovery"),
    caFile: flags.string("cacert"),
  };
  const discovered = (await discover(discovery, logger)).map(endpointUrl);
  const options = {
    ...{ endpoints: discovered.length > 0 ? discovered : flags.strings("endpoints"), tls, clock: nodeClock },
    ...{ dialTimeoutMs, waitForReady: true },
    keepaliveTimeMs: flags.durationMs("dial-keepalive-time"),
    keepaliveTimeoutMs: flags.durationMs("dial-keepalive-timeout"),
    sendMessageBytesMax: flags.number("max-send-bytes") || undefined,
    receiveMessageBytesMax: flags.number("max-recv-bytes") || undefined,
  };
  const namespace = flags.string("namespace");
  try {
    const transport = new SocketTransport(options);
    return namespace === "" ? transport : new Namespace(toBytes(namespace)).within(transport);
  } catch (error) {
    throw new ExitError(ExitCode.error, textOf(error));
  }
}

function clusterTls(flags: FlagValues): TlsOptions | undefined {
  const [cert, key, ca] = ["cert", "key", "cacert"].map((name) => {
    const path = flags.string(name);
    return path === "" ? undefined : readFileSync(path);
  });
  const insecureSkipVerify = flags.bool("insecure-skip-tls-verify");
  if (cert === undefined && key === undefined && ca === undefined && !insecureSkipVerify) return undefined;
  // Members take a common name for a user: all clients of the proxy would be that one.
  if (cert !== undefined && /^CN=./m.test(new X509Certificate(cert).subject)) {
    throw new ExitError(ExitCode.error, `cert has non empty Common Name (${flags.string("cert")})`);
  }
  // Files are read again at each connection, since they may be rotated. A pipe can be read only once.
  const [certFile, keyFile] = [flags.string("cert"), flags.string("key")];
  const areFiles = [certFile, keyFile].every((path) => path !== "" && statSync(path).isFile());
  return { ...(areFiles ? { certFile, keyFile } : { cert, key }), ca, insecureSkipVerify, requireSubjectAltName: true };
}

/**
 * Begins at what the cluster has committed: clients may have seen that from another proxy. With authentication on, the
 * proxy has no user to read that with, so the first read that it forwards is made linearizable.
 */
async function recoveredOrder(client: EtcdClient, logger: Logger): Promise<RevisionOrder> {
  const order = new RevisionOrder();
  logger.log("info", "waiting for linearized read from cluster to recover ordering");
  for (;;) {
    try {
      order.revision = (await client.kv.get("_", { keysOnly: true })).header.revision;
      return order;
    } catch (error) {
      if (isEtcdError(error) && (error.reason === "userEmpty" || error.reason === "permissionDenied")) {
        logger.log("info", "the cluster requires authentication; ordering begins at the first read", { error });
        return order;
      }
      logger.log("warn", "ordering recovery failed, retrying in 1s", { error });
      await new Promise((resolve) => setTimeout(resolve, retryMs));
    }
  }
}

async function syncEndpoints(client: EtcdClient, logger: Logger): Promise<void> {
  const before = client.endpoints.join();
  try {
    await client.syncEndpoints();
    const { endpoints } = client;
    if (endpoints.join() !== before) logger.log("info", "synced endpoints", { endpoints: endpoints.map(shownUrl) });
  } catch (error) {
    logger.log("warn", "failed to sync endpoints", { error });
  }
}

async function listen(
  flags: FlagValues,
  logger: Logger,
  {
    services,
    http,
    clients,
  }: { readonly services: ServiceTable; readonly http: HttpHandler; readonly clients: ClientLimits },
): Promise<void> {
  const address = flags.string("listen-addr");
  const place = hostAndPort(address);
  if (place === undefined) throw new ExitError(ExitCode.error, `listen tcp: address ${address}: not host:port`);
  const { serverOptions, pressure } = clients;
  const secure = await listenService(flags, place.host, logger);
  const limits = {
    streamsMax: flags.number("max-concurrent-streams"),
    receiveMessageBytesMax: Math.max(requestBytesMin, flags.number("max-send-bytes")),
    keepalive: {
      intervalMs: flags.durationMs("grpc-keepalive-interval"),
      timeoutMs: flags.durationMs("grpc-keepalive-timeout"),
      permitWithoutStream: false,
      minClientIntervalMs: flags.durationMs("grpc-keepalive-min-time"),
    },
  };
  await new GrpcServer({ ...serverOptions, services, http, limits, responseGate: pressure.responseGate }).listen({
    ...place,
    ...secure,
  });
  const metrics = flags.string("metrics-addr");
  if (metrics !== "") {
    const { protocol, hostname: host, port } = new URL(metrics);
    const target = { host, port: Number(port || 0), ...(protocol === "https:" ? secure : {}) };
    await new GrpcServer({ ...serverOptions, services: new Map(), http }).listen(target);
    logger.log("info", "gRPC proxy server metrics URL serving", { address: metrics });
  }
  logger.log("info", "started gRPC proxy", { address });
}

async function listenService(flags: FlagValues, host: string, logger: Logger): Promise<PortService> {
  const given = listenTls(flags);
  if (given === undefined) return {};
  const years = flags.number("self-signed-cert-validity");
  const directory = join(flags.string("data-dir"), "fixtures", "proxy");
  const files = given.autoTls ? await selfSignedFiles(given, directory, [{ host }], years, logger) : given;
  const guard = tlsGuard(files, { dns: nodeDns, logger }, { endpoint: "client", checksAddress: false });
  return { tls: serverTls(files, tlsVersions(flags)), guard };
}
