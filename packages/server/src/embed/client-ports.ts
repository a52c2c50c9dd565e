/** The ports for clients and metrics scrapers: the member's services over gRPC and HTTP, and its listeners. */

import type { ClusterReport } from "@etcd-ts/api";
import { limits as apiLimits, errorSpecs } from "@etcd-ts/api";
import type { AdminRoute } from "@etcd-ts/grpc";
import {
  GrpcServer,
  type HttpExchange,
  type HttpHandler,
  type PortService,
  type ServiceTable,
  StatusCode,
  serverLimits,
  type TlsSource,
} from "@etcd-ts/grpc";
import { ProgressWatch } from "../cluster-report/progress-watch.js";
import { clusterSurvey } from "../cluster-report/survey.js";
import type { MemberConfig, TracingConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { withCertificateLogins } from "../http/access.js";
import {
  type ClientHandlerParts,
  createClientHandler,
  createMetricsHandler,
  type HandlerParts,
} from "../http/client-handler.js";
import { type AuthState, accessHandler, createConsole, reportHandler, revisionsHandler } from "../http/console.js";
import { createGateway } from "../http/gateway.js";
import { refuseExchange } from "../http/gateway-call.js";
import { hostRule } from "../http/hosts.js";
import { scheduled } from "../http/scheduled.js";
import { withWebSockets } from "../http/websocket.js";
import { memoryPlan } from "../maintenance/memory-plan.js";
import type { Member } from "../member/member.js";
import { memberProbe } from "../member/probe.js";
import { MetricsRegistry } from "../observability/registry.js";
import { revisionTimes } from "../observability/revision-times.js";
import { AuditLog } from "../observability/telemetry/audit-log.js";
import type { CallListener } from "../observability/telemetry/call-listeners.js";
import { reportExpiredKeys } from "../observability/telemetry/expired-keys.js";
import { readSteps } from "../observability/telemetry/slow-requests.js";
import { Tracing } from "../observability/telemetry/tracing.js";
import { readConsoleFile } from "../platform/console-files.js";
import { nodeBase64Writer } from "../platform/encoding/base64.js";
import { nodeGzip } from "../platform/encoding/gzip.js";
import type { LineWriter } from "../platform/log/line-writer.js";
import { countReceivedBytes } from "../platform/memory/garbage-limit.js";
import { memoryBytes } from "../platform/memory/host.js";
import { observePeerLimits } from "../platform/network/peer-http.js";
import type { ClientPort, MemberPorts } from "../platform/network/ports.js";
import { webSocketAcceptor } from "../platform/network/websocket.js";
import { processFacts } from "../platform/process/process-facts.js";
import { registerProcessMetrics } from "../platform/process/process-metrics.js";
import { tlsGuard } from "../platform/security/tls.js";
import type { SpanExporter } from "../platform/tracing/span-exporter.js";
import { quotaMetrics } from "../quotas/quota-metrics.js";
import { Quotas } from "../quotas/quotas.js";
import { connectionBacklogBytesMax, connectionsMax } from "../rpc/client-capacity.js";
import { ClientPressure } from "../rpc/client-pressure.js";
import { HealthService } from "../rpc/health.js";
import { reflectionServices } from "../rpc/reflection.js";
import { memberServices } from "../rpc/services.js";
import type { WorkQueue } from "../scheduler/scheduler.js";
import { ClientCertificates } from "../tls/client-certificates.js";
import { HttpLogins } from "../tls/http-logins.js";
import { QuarantineGate, quarantineReason } from "./quarantine-gate.js";

/** Scrapers and probes need few. */
const metricsConnectionsMax = 1024;

const servingInsecurely = "serving client traffic insecurely; this is strongly discouraged!";

export interface ClientAccess {
  readonly ports: MemberPorts;
  /** Needed if one of the ports is secure. */
  readonly tls: TlsSource | undefined;
  readonly auditLines: LineWriter | undefined;
  /** The route of `etcdctl recover`. */
  readonly adminRoute?: AdminRoute;
}

export class ClientPorts {
  readonly #env: Env;
  readonly #config: MemberConfig;
  readonly #member: Pick<Member, "memberId" | "membership">;
  readonly #health = new HealthService();
  readonly #server: GrpcServer;
  #isServing = false;
  #arePortsOpen = false;
  readonly #metricsServer: GrpcServer;
  readonly #ports: MemberPorts;
  readonly #tls: TlsSource | undefined;
  readonly #quotas: Quotas;
  readonly #progress: ProgressWatch;
  readonly #certificates = new ClientCertificates();
  readonly #logins = new HttpLogins();
  readonly #gate: QuarantineGate;
  /** Loaded only when tracing is on; undefined when that has failed. */
  #spans: Promise<SpanExporter | undefined> | undefined;

  constructor(env: Env, config: MemberConfig, member: Member, { ports, tls, auditLines, adminRoute }: ClientAccess) {
    this.#env = env;
    this.#config = config;
    this.#member = member;
    this.#ports = ports;
    this.#tls = tls;
    const pressure = new ClientPressure(env, member.metrics, memoryLimitOf(config), countReceivedBytes);
    observePeerLimits(env.network, (limit, address) => pressure.reportPeerLimit(limit, address));
    member.metrics.peerChecksumMismatches = () => env.network.checksumMismatches?.() ?? 0;
    const audit = auditLines && this.#auditLog(member, auditLines);
    this.#quotas = new Quotas(member);
    this.#gate = new QuarantineGate(member);
    this.#progress = new ProgressWatch(member, env.network);
    member.progress = () => this.#progress.view({ isFresh: false });
    const services = memberServices(member, this.#health, {
      maxTxnOps: config.maxTxnOps,
      maxRequestBytes: config.maxRequestBytes,
      strictReconfigCheck: config.strictReconfigCheck,
      maxLearners: config.maxLearners,
      progressNotifyMs: config.watchProgressNotifyIntervalMs,
      room: pressure,
      onStreamFull: (call) => pressure.reportFullWatchStream(call),
      listeners: this.#listeners(member, audit),
      quotas: this.#quotas,
      audit,
      certificates: this.#certificates,
    });
    const registry = new MetricsRegistry(member.metrics, {
      queue: member.scheduler.queues.scrapes,
      refresh: () => {
        member.refreshMetrics();
        pressure.refreshMetrics();
        member.metrics.quotas = quotaMetrics(this.#quotas.statuses());
      },
      registerProcess: registerProcessMetrics,
      onRefused: () => pressure.reportLimit("http-queue"),
    });
    const parts = {
      probe: memberProbe(member, () => this.#isServing),
      counts: member.metrics,
      metrics: registry,
      gzip: nodeGzip,
      logger: env.logger,
    };
    this.#server = clientServer(env, config, pressure, {
      services,
      adminRoute,
      logins: this.#logins,
      parts: { ...parts, progress: (options) => this.#progress.view(options) },
      lastHour: () => JSON.stringify(member.lastHour.report(env.clock.now())),
      times: (revisions) => JSON.stringify(revisionTimes(member.journal, revisions, env.clock.wallTime())),
      cluster: clusterSurvey(member, env.network),
      // The users of a quarantined member may be damaged.
      authState: () => (member.quarantine.isActive ? undefined : member.auth),
      consoleQueue: member.scheduler.queues.console,
      refusal: () => (this.#isServing ? (this.#gate.refusal ?? member.learner.refusal) : quarantineReason),
      isServing: () => this.#isServing,
    });
    // As in a quarantine, Go's client moves on only from a member that closes its connections.
    member.learner.onChange(() => member.learner.refusal !== undefined && this.#server.dismissRefused());
    this.#metricsServer = new GrpcServer({
      services: new Map(),
      http: createMetricsHandler(parts),
      connectionsMax: metricsConnectionsMax,
      ...pressure.observers,
    });
  }

  get connectionUse(): GrpcServer["connectionUse"] {
    return this.#server.connectionUse;
  }

  /** The URLs to advertise: those that are configured, with the ports that the system chose. */
  get advertisedUrls(): readonly string[] {
    const chosen = this.#ports.clients.filter(({ only }) => only !== "http").filter(({ isChosen }) => isChosen);
    const numbers = chosen.map(({ address }) => address.slice(address.lastIndexOf(":") + 1));
    return this.#config.advertiseClientUrls.map(({ text, port }) =>
      port === "0" ? text.replace(/:0$/, `:${numbers.shift() ?? 0}`) : text,
    );
  }

  /**
   * From now on a quarantine also opens the client ports, to turn clients away and report its state. Otherwise they would
   * wait for the end of the repair, and those behind a TCP proxy would not try another member.
   */
  serveMetrics(): void {
    for (const port of this.#ports.metrics) this.#metricsServer.serve(port.port, this.#serviceOf(port));
    this.#gate.start(() => {
      this.#openPorts();
      this.#server.dismissRefused();
    });
  }

  serve(): void {
    this.#isServing = true;
    this.#quotas.start();
    this.#openPorts();
    for (const port of this.#ports.clients) {
      const fields = { traffic: port.only ?? "grpc+http", address: port.address };
      if (port.isPlain) this.#env.logger.log("info", servingInsecurely, fields);
      if (port.isSecure) this.#env.logger.log("info", "serving client traffic securely", fields);
    }
  }

  /** Calls may go on for `graceMs`. Watches and renewals may end sooner if the cluster has another voter. */
  async close(graceMs: number): Promise<void> {
    this.#health.setServing(false);
    this.#gate.stop();
    this.#progress.stop();
    const { membership, memberId } = this.#member;
    const hasOtherVoter = membership.voters().some(({ id }) => id !== memberId);
    const closed = hasOtherVoter ? this.#server.closeGradually(graceMs) : this.#server.close(graceMs);
    await Promise.all([closed, this.#metricsServer.close(0)]);
    this.#quotas.stop();
    await (await this.#spans)?.close();
  }

  #openPorts(): void {
    if (this.#arePortsOpen) return;
    this.#arePortsOpen = true;
    for (const port of this.#ports.clients) this.#server.serve(port.port, this.#serviceOf(port));
  }

  /** The listeners that report each call. */
  #listeners(member: Member, audit: AuditLog | undefined): readonly CallListener[] {
    const { tracing } = this.#config;
    return [
      ...(audit === undefined ? [] : [audit]),
      ...(tracing === undefined ? [] : [this.#tracing(member, tracing)]),
    ];
  }

  #tracing(member: Member, config: TracingConfig): Tracing {
    const { clock, random, logger, slow, requests } = member;
    const spans = import("../platform/tracing/span-exporter.js")
      .then(({ SpanExporter }) => new SpanExporter(config, logger))
      .catch((error: unknown) => void logger.log("error", "failed to set up the export of traces", { error }));
    this.#spans = spans;
    return new Tracing({
      ...{ clock, random, samplesPerMillion: config.samplesPerMillion },
      export: (finished) => void spans.then((exporter) => exporter?.add(finished)),
      writeSteps: (endedMs) => slow.writeSteps(endedMs),
      readSteps: (endedMs) => readSteps(requests.readBeganMs, endedMs),
    });
  }

  #auditLog(member: Member, lines: LineWriter): AuditLog {
    lines.onDropped = (count) => {
      member.metrics.auditLinesDropped += count;
    };
    const { clock, authentication, mvcc } = member;
    const audit = new AuditLog(
      { clock, lines, authentication, currentRevision: () => mvcc.currentRevision() },
      { isWritesOnly: this.#config.auditLogWritesOnly },
    );
    member.onTxnRan = (call, succeeded) => audit.txnRan(call, succeeded);
    member.onLeaseExpired = (lease, revision) =>
      reportExpiredKeys(member, { lease, revision }, (keys) => audit.leaseExpired(lease, revision, keys));
    return audit;
  }

  #serviceOf({ isSecure, isPlain, only }: ClientPort): PortService {
    const kind = only === undefined ? {} : { only };
    if (!isSecure || this.#tls === undefined) return kind;
    const guard = tlsGuard(this.#config.clientTls, this.#env, {
      endpoint: "client",
      checksAddress: false,
      certificates: this.#certificates,
      logins: this.#logins,
    });
    return { ...kind, tls: this.#tls, guard, takesPlain: isPlain };
  }
}

interface ClientServerParts {
  readonly services: ServiceTable;
  readonly adminRoute: AdminRoute | undefined;
  readonly logins: HttpLogins;
  readonly parts: HandlerParts & Pick<ClientHandlerParts, "progress">;
  /** Returns the figures of the last hour as JSON, for the console. */
  readonly lastHour: () => string;
  readonly times: (revisions: readonly number[]) => string;
  readonly cluster: () => Promise<ClusterReport>;
  readonly authState: () => AuthState | undefined;
  readonly consoleQueue: WorkQueue;
  readonly refusal: () => string | undefined;
  /** Returns false while the ports are open only because the member has started in quarantine. */
  readonly isServing: () => boolean;
}

function requestBytesMaxOf(config: MemberConfig): number {
  return config.maxRequestBytes + apiLimits.grpcOverheadBytes;
}

/** Serves everything but gRPC. */
function httpHandler(
  env: Env,
  config: MemberConfig,
  pressure: ClientPressure,
  { services, logins, parts, lastHour, times, cluster, authState, consoleQueue, isServing }: ClientServerParts,
): HttpHandler {
  const requestBytesMax = requestBytesMaxOf(config);
  const onTooLarge = (address: string): void => pressure.reportLimit("request-size", address);
  const gatewayOptions = { services, requestBytesMax, clock: env.clock, writeBase64: nodeBase64Writer };
  const handlerParts: ClientHandlerParts = {
    ...parts,
    access: {
      cors: config.cors,
      hosts: hostRule({
        whitelist: config.hostWhitelist,
        listenUrls: [...config.listenClientUrls, ...config.listenClientHttpUrls],
        advertisedUrls: config.advertiseClientUrls,
      }),
    },
    process: processFacts,
    gateway: config.enableGrpcGateway
      ? withCertificateLogins(
          withWebSockets(
            createGateway({ ...gatewayOptions, budget: pressure, onTooLarge }),
            webSocketAcceptor(2 * requestBytesMax, onTooLarge, pressure),
            env.logger,
          ),
          logins,
        )
      : undefined,
    // Without the gateway the console could make no requests.
    console:
      config.enableConsole && config.enableGrpcGateway
        ? scheduled(
            consoleQueue,
            () => pressure.responseGate.admits({ ended: false }),
            createConsole({
              read: readConsoleFile,
              lastHour: reportHandler(lastHour),
              revisionTimes: revisionsHandler(times),
              access: withCertificateLogins(
                accessHandler(authState, { trustsCertificates: config.clientTls.clientCertAuth }),
                logins,
              ),
              cluster: reportHandler(async () => JSON.stringify(await cluster())),
            }),
            (address) => pressure.reportLimit("http-queue", address),
          )
        : undefined,
  };
  const serving = createClientHandler(handlerParts);
  // A member without its database knows no users, so it serves nothing that needs a permission.
  const starting = createClientHandler({ ...handlerParts, gateway: refuseAsQuarantined, console: refuseAsQuarantined });
  return (exchange) => (isServing() ? serving : starting)(exchange);
}

function clientServer(env: Env, config: MemberConfig, pressure: ClientPressure, parts: ClientServerParts): GrpcServer {
  const { services, refusal } = parts;
  const limits = {
    streamsMax: config.maxConcurrentStreams,
    receiveMessageBytesMax: requestBytesMaxOf(config),
    // A client sends its concurrent requests interleaved, so as many may be incomplete as the write queue holds.
    partialMessageBytesMax: Math.max(serverLimits.partialMessageBytesMax, memoryPlan(memoryLimitOf(config)).queueBytes),
    unsentConnectionBytesMax: connectionBacklogBytesMax(memoryLimitOf(config)),
    keepalive: {
      intervalMs: config.grpcKeepaliveIntervalMs,
      timeoutMs: config.grpcKeepaliveTimeoutMs,
      permitWithoutStream: false,
      minClientIntervalMs: config.grpcKeepaliveMinTimeMs,
    },
  };
  return new GrpcServer({
    services: new Map([...services, ...reflectionServices]),
    http: httpHandler(env, config, pressure, parts),
    adminRoute: parts.adminRoute,
    limits,
    refusal,
    responseGate: pressure.responseGate,
    ...pressure.observers,
    connectionsMax: connectionsMax({
      fileLimit: processFacts.fileDescriptorLimit,
      memoryBytes: memoryLimitOf(config),
      configured: config.maxClientConnections,
    }),
    connectionsPerAddressMax: config.maxConnectionsPerAddress,
  });
}

function refuseAsQuarantined(exchange: HttpExchange): undefined {
  refuseExchange(exchange, {
    code: StatusCode.dataLoss,
    message: `${errorSpecs.corrupt.message}: ${quarantineReason}`,
  });
}

function memoryLimitOf({ memoryLimitBytes }: MemberConfig): number {
  return memoryLimitBytes > 0 ? memoryLimitBytes : memoryBytes();
}
