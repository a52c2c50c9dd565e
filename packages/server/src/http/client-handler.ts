/** The HTTP handlers of client listeners and metrics listeners. */

import { type ProgressView, progressPath } from "@etcd-ts/api";
import type { HttpHandler } from "@etcd-ts/grpc";
import { shownCommandLine } from "../config/shown-values.js";
import type { Logger } from "../env.js";
import { serverVersion } from "../version.js";
import { type AccessOptions, withAccess } from "./access.js";
import { compressed, type Gzip } from "./compression.js";
import { guarding, type MemberHandler } from "./guarded-exchange.js";
import { type HealthCounts, type HealthProbe, healthRoutes } from "./health.js";
import { type HttpResponse, plainError, respondToGet, respondWith } from "./response.js";
import { createRouter } from "./router.js";

/** What the handlers need from the member. */
export interface MemberProbe extends HealthProbe {
  /** `major.minor.0`; undefined until the members have agreed on one. */
  clusterVersion(): string | undefined;
  /** `major.minor.0`; undefined while the data do not tell. */
  storageVersion(): string | undefined;
  raftStatus(): RaftStatus;
}

/** Ids of members; 0n means none. */
export interface RaftStatus {
  readonly id: bigint;
  readonly term: number;
  readonly vote: bigint;
  readonly commit: number;
  readonly lead: bigint;
  readonly raftState: "StateFollower" | "StateCandidate" | "StateLeader" | "StatePreCandidate";
  readonly applied: number;
  readonly leadTransferee: bigint;
  /** What a leader knows of the others; empty elsewhere. */
  readonly progress: readonly {
    readonly id: bigint;
    readonly match: number;
    readonly next: number;
    readonly state: string;
  }[];
}

/** `/debug/vars` reports these facts about the process. */
export interface ProcessFacts {
  /** Names the runtime and its version. */
  readonly runtimeVersion: string;
  readonly commandLine: readonly string[];
  readonly fileDescriptorLimit: number;
  /** Returns the memory usage in bytes, under the runtime's own names. */
  memory(): Readonly<Record<string, number>>;
}

export interface MetricsSource {
  readonly contentType: string;
  /** Resolves with undefined if too many scrapes are waiting. */
  exposition(): Promise<string | undefined>;
}

export interface HandlerParts {
  readonly probe: MemberProbe;
  readonly counts: HealthCounts;
  readonly metrics: MetricsSource;
  /** Without it metrics are never compressed. */
  readonly gzip?: Gzip | undefined;
  readonly logger: Logger;
}

export interface ClientHandlerParts extends HandlerParts {
  readonly access: AccessOptions;
  readonly process: ProcessFacts;
  /** It is undefined with `--enable-grpc-gateway=false`. */
  readonly gateway: MemberHandler | undefined;
  /** It is undefined with `--enable-console=false`. */
  readonly console: MemberHandler | undefined;
  /** What the member has seen of its own work. */
  readonly progress?: (options: { readonly isFresh: boolean }) => ProgressView;
}

/** Creates the handler for `--listen-client-urls` or `--listen-client-http-urls`. */
export function createClientHandler(parts: ClientHandlerParts): HttpHandler {
  const { probe, access, process, gateway, console, progress } = parts;
  const routes = new Map<string, MemberHandler>([
    ...metricsRoutes(parts),
    ["/version", respondToGet(() => json("application/json", versionBody(probe)))],
    ["/debug/vars", respondWith(() => json("application/json; charset=utf-8", debugVars(process, probe.raftStatus())))],
  ]);
  if (progress !== undefined) {
    const body = (isFresh: boolean): string => JSON.stringify(progress({ isFresh }));
    routes.set(
      progressPath,
      respondToGet(({ query }) => json("application/json", body(query.has("fresh")))),
    );
  }
  if (gateway !== undefined) routes.set("/v3/", gateway);
  if (console !== undefined) routes.set("/console/", console);
  return guarding(withAccess(createRouter(routes), access, { logger: parts.logger }), parts.logger);
}

/** Creates the handler for `--listen-metrics-urls`, which has neither CORS nor `/version`. */
export function createMetricsHandler(parts: HandlerParts): HttpHandler {
  return guarding(createRouter(new Map(metricsRoutes(parts))), parts.logger);
}

function metricsRoutes({
  probe,
  counts,
  metrics,
  gzip,
  logger,
}: HandlerParts): readonly (readonly [string, MemberHandler])[] {
  return [
    ...healthRoutes({ probe, counts, logger }),
    [
      "/metrics",
      respondWith(async ({ headers }) => {
        const body = await metrics.exposition();
        if (body === undefined) return plainError(503, "too many scrapes at once");
        return compressed({ status: 200, headers: { "content-type": metrics.contentType }, body }, headers, gzip);
      }),
    ],
  ];
}

/** This is also the response to `GET /version` on the peer port. */
export function versionBody(probe: Pick<MemberProbe, "clusterVersion" | "storageVersion">): string {
  return JSON.stringify({
    etcdserver: serverVersion,
    etcdcluster: probe.clusterVersion() ?? "not_decided",
    storage: probe.storageVersion() ?? "unknown",
  });
}

/** Names and layout of Go's expvar; under `memstats` stands what this runtime knows. */
function debugVars(process: ProcessFacts, raft: RaftStatus): string {
  const progress = raft.progress.map(
    ({ id, match, next, state }) => [id.toString(16), { match, next, state }] as const,
  );
  const variables = {
    cmdline: shownCommandLine(process.commandLine),
    file_descriptor_limit: process.fileDescriptorLimit,
    memstats: process.memory(),
    "raft.status": {
      id: raft.id.toString(16),
      term: raft.term,
      vote: raft.vote.toString(16),
      commit: raft.commit,
      lead: raft.lead.toString(16),
      raftState: raft.raftState,
      applied: raft.applied,
      progress: Object.fromEntries(progress),
      leadtransferee: raft.leadTransferee.toString(16),
    },
  };
  const lines = Object.entries(variables).map(([name, value]) => `${JSON.stringify(name)}: ${JSON.stringify(value)}`);
  return `{\n${lines.join(",\n")}\n}\n`;
}

function json(contentType: string, body: string): HttpResponse {
  return { status: 200, headers: { "content-type": contentType }, body };
}
