/**
 * `/health`, `/metrics` of a member, and the same of the proxy itself.
 *
 * Source: etcd server/proxy/grpcproxy/{health,metrics}.go.
 */

import { request as requestPlain } from "node:http";
import { request as requestSecure } from "node:https";
import { isEtcdError } from "@etcd-ts/api";
import type { EtcdClient, TlsOptions } from "@etcd-ts/client";
import type { HttpHandler } from "@etcd-ts/grpc";
import { clientTlsSource, httpDialer, wasChainRefused, ZonedUrl } from "@etcd-ts/grpc";
import type { Logger } from "@etcd-ts/server/internal";
import {
  compressed,
  createRouter,
  guarding,
  type HttpResponse,
  nodeGzip,
  type PressureMetrics,
  plainError,
  registerProcessMetrics,
  respondToGet,
} from "@etcd-ts/server/internal";
import { Counter, Gauge, Registry } from "prom-client";
import type { SharedWatches } from "./shared-watches.js";

export interface ProxyHttpOptions {
  readonly client: EtcdClient;
  readonly tls: TlsOptions | undefined;
  readonly watches: SharedWatches;
  readonly logger: Logger;
  readonly pressure: PressureMetrics;
}

const readTimeoutMs = 1_000;
const watchTimeoutMs = 3_000;
const metricsTimeoutMs = 10_000;

export function createProxyHttp({ client, tls, watches, logger, pressure }: ProxyHttpOptions): HttpHandler {
  const registry = proxyMetrics(watches, pressure);
  const health = (check: () => Promise<string>) =>
    respondToGet(async () => {
      const reason = await check();
      const body = JSON.stringify({ health: String(reason === ""), reason });
      if (reason !== "") logger.log("warn", "serving /health false", { reason });
      if (reason !== "") return plainError(503, body);
      return { status: 200, headers: { "content-type": "text/plain; charset=utf-8" }, body };
    });
  const metrics = (collect: () => Promise<HttpResponse>) =>
    respondToGet(async ({ headers }) => compressed(await collect(), headers, nodeGzip));
  const read = (): Promise<string> => whyNoRead(client);
  return guarding(
    createRouter(
      new Map([
        ["/health", health(read)],
        ["/proxy/health", health(async () => (await read()) || (await whyNoWatch(client)))],
        ["/metrics", metrics(() => memberMetrics(client.endpoints[0] ?? "", tls))],
        [
          "/proxy/metrics",
          metrics(async () => {
            const known = await registry;
            return { status: 200, headers: { "content-type": known.contentType }, body: await known.metrics() };
          }),
        ],
      ]),
    ),
    logger,
  );
}

/** Why a key cannot be read; "" when it can, or the proxy itself is not permitted to. */
async function whyNoRead(client: EtcdClient): Promise<string> {
  try {
    await client.kv.get("a", { timeoutMs: readTimeoutMs });
    return "";
  } catch (error) {
    const hasResponded = isEtcdError(error) && (error.reason === "permissionDenied" || error.reason === "userEmpty");
    return hasResponded ? "" : `GET ERROR:${error instanceof Error ? error.message : String(error)}`;
  }
}

async function whyNoWatch(client: EtcdClient): Promise<string> {
  const signal = AbortSignal.timeout(watchTimeoutMs);
  const watcher = client.watch("a", { signal });
  try {
    await watcher.created;
    return "";
  } catch {
    // Whoever is told that he may not watch has been answered.
    return signal.aborted ? "WATCH TIMEOUT" : "";
  } finally {
    await watcher.return();
  }
}

/** Tries once more if the member refuses the certificate chain, since the next connection sends the other one. */
function memberMetrics(endpoint: string, tls: TlsOptions | undefined, attempts = 2): Promise<HttpResponse> {
  const url = new ZonedUrl("/metrics", /^https?:/.test(endpoint) ? endpoint : `http${tls ? "s" : ""}://${endpoint}`);
  const signal = AbortSignal.timeout(metricsTimeoutMs);
  return new Promise((resolve) => {
    const failed = (): void => resolve(plainError(500, "Internal server error"));
    const request =
      url.protocol === "https:"
        ? requestSecure(url, { signal, defaultPort: 443, createConnection: httpDialer(clientTlsSource(tls)) })
        : requestPlain(url, { signal, createConnection: httpDialer() });
    request.once("response", (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.once("error", failed);
      response.once("end", () =>
        resolve({
          status: 200,
          headers: { "content-type": "text/plain; version=0.0.4" },
          body: Buffer.concat(chunks),
        }),
      );
    });
    request.once("error", () =>
      attempts > 1 && wasChainRefused(request.socket) ? resolve(memberMetrics(endpoint, tls, attempts - 1)) : failed(),
    );
    request.end();
  });
}

async function proxyMetrics(watches: SharedWatches, pressure: PressureMetrics): Promise<Registry> {
  const registry = new Registry();
  await registerProcessMetrics(registry);
  const registers = [registry];
  new Gauge({
    name: "etcd_grpc_proxy_watchers_coalescing_total",
    help: "Total number of current watchers coalescing",
    registers,
    collect() {
      this.set(watches.sharedWatches);
    },
  });
  new Counter({
    name: "etcd_grpc_proxy_events_coalescing_total",
    help: "Total number of events coalescing",
    registers,
    collect() {
      this.reset();
      this.inc(watches.sharedEvents);
    },
  });
  new Counter({
    name: "etcd_ts_client_limits_reached_total",
    help: "Times that a client was slowed down, refused or disconnected, by the limit that it reached.",
    labelNames: ["limit"],
    registers,
    collect() {
      this.reset();
      for (const { labels, value } of pressure.clientLimitsReached.cells()) this.labels(...labels).inc(value);
    },
  });
  return registry;
}
