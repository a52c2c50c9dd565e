/**
 * Metrics of the process, under the names Go's and etcd's collectors give them, and those of Node.js under
 * prom-client's. Source: prometheus client_golang process_collector.go, etcd server/etcdserver/metrics.go.
 */

import { readdirSync, readFileSync, statSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";
import type { Counter, Gauge, Registry } from "prom-client";

/** Adds the families to a registry; they are read at each scrape. */
export async function registerProcessMetrics(registry: Registry): Promise<void> {
  const { collectDefaultMetrics, Gauge } = await import("prom-client");
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: unusedResolutionMs });
  replaceLagGauges(registry, Gauge);
  // prom-client counts from now on, Go's collector since the process began.
  const { user, system } = process.cpuUsage();
  for (const [mode, microseconds] of Object.entries({ user_: user, system_: system, "": user + system })) {
    const counter = registry.getSingleMetric(`process_cpu_${mode}seconds_total`) as Counter;
    counter.inc(microseconds / 1e6);
  }
  for (const [name, help, read] of figures) {
    const type = counters.has(name) ? "counter" : "gauge";
    const metric = { name, get: async () => ({ name, help, type, values: [{ labels: {}, value: read() }] }) };
    // As in MetricsRegistry: a registry asks for nothing else.
    registry.registerMetric(metric as unknown as Parameters<Registry["registerMetric"]>[0]);
  }
  new Gauge({ name: "go_info", help: "What runs the process.", labelNames: ["version"], registers: [registry] })
    .labels(`node ${process.version}`)
    .set(1);
}

/** prom-client samples the event loop's lag and cannot be told not to: rarely then, since its gauges are replaced. */
const unusedResolutionMs = 10_000;

/** prom-client's own 10 ms would wake an idle member a hundred times a second. */
const lagResolutionMs = 100;

/** prom-client's gauges of the event loop's lag since the last scrape, without the sampling interval in them. */
function replaceLagGauges(registry: Registry, LagGauge: typeof Gauge): void {
  const monitor = monitorEventLoopDelay({ resolution: lagResolutionMs });
  monitor.enable();
  const late = (nanoseconds: number): number => nanoseconds - lagResolutionMs * 1e6;
  const statistics = Object.entries({
    min: () => late(monitor.min),
    max: () => late(monitor.max),
    mean: () => late(monitor.mean),
    stddev: () => monitor.stddev,
    p50: () => late(monitor.percentile(50)),
    p90: () => late(monitor.percentile(90)),
    p99: () => late(monitor.percentile(99)),
  });
  for (const [at, [statistic, nanoseconds]] of statistics.entries()) {
    const name = `nodejs_eventloop_lag_${statistic}_seconds`;
    registry.removeSingleMetric(name);
    new LagGauge({
      name,
      help: `Lag of the event loop since the last scrape: ${statistic}.`,
      registers: [registry],
      collect() {
        this.set(monitor.count === 0 ? 0 : Math.max(0, nanoseconds() / 1e9));
        // A registry collects in the order of registration.
        if (at === statistics.length - 1) monitor.reset();
      },
    });
  }
}

/** How many files the process may have open; 0 where the system does not tell. */
export function fileDescriptorLimit(): number {
  return Number(/^Max open files\s+(\d+)/m.exec(readProc("/proc/self/limits"))?.[1] ?? 0);
}

/** Bytes, by the names of Go's runtime.MemStats where they have a counterpart. */
export function memoryFacts(): Readonly<Record<string, number>> {
  const { rss, heapTotal, heapUsed, external, arrayBuffers } = process.memoryUsage();
  return {
    Alloc: heapUsed,
    Sys: rss,
    HeapAlloc: heapUsed,
    HeapSys: heapTotal,
    External: external,
    ArrayBuffers: arrayBuffers,
  };
}

const counters: ReadonlySet<string> = new Set([
  "process_network_receive_bytes_total",
  "process_network_transmit_bytes_total",
]);

const figures: readonly (readonly [name: string, help: string, read: () => number])[] = [
  ["os_fd_used", "Open files.", openFiles],
  ["os_fd_limit", "Files that may be open.", fileDescriptorLimit],
  ["process_virtual_memory_max_bytes", "Address space that may be used.", virtualMemoryLimit],
  [
    "process_network_receive_bytes_total",
    "Bytes received by the network of the process.",
    () => networkBytes("InOctets"),
  ],
  [
    "process_network_transmit_bytes_total",
    "Bytes sent by the network of the process.",
    () => networkBytes("OutOctets"),
  ],
  ["go_threads", "Threads of the process.", threads],
  ["go_goroutines", "What the event loop waits for: sockets, timers, requests.", waitedFor],
  ["go_memstats_alloc_bytes", "Bytes of objects on the heap.", () => process.memoryUsage().heapUsed],
  ["go_memstats_heap_alloc_bytes", "Bytes of objects on the heap.", () => process.memoryUsage().heapUsed],
  ["go_memstats_heap_sys_bytes", "Bytes of the heap.", () => process.memoryUsage().heapTotal],
  ["go_memstats_sys_bytes", "Bytes obtained from the system.", () => process.memoryUsage().rss],
];

/** -1 without a limit, as Go's collector has it. */
function virtualMemoryLimit(): number {
  const [, limit = "unlimited"] = /^Max address space\s+(\S+)/m.exec(readProc("/proc/self/limits")) ?? [];
  return limit === "unlimited" ? -1 : Number(limit);
}

/** Of `/proc/net/netstat`: a line of names, and below it one of values. */
function networkBytes(name: "InOctets" | "OutOctets"): number {
  const [names = [], values = []] = readProc("/proc/self/net/netstat")
    .split("\n")
    .filter((line) => line.startsWith("IpExt:"))
    .map((line) => line.split(" "));
  return Number(values[names.indexOf(name)] ?? 0);
}

function threads(): number {
  return Number(/^Threads:\s+(\d+)/m.exec(readProc("/proc/self/status"))?.[1] ?? 0);
}

function waitedFor(): number {
  return process.getActiveResourcesInfo().length;
}

/** It is 0 where the system does not tell. */
export function openFiles(): number {
  try {
    // Since Linux 6.2 the size is the count. Listing the directory takes long when there are many.
    return statSync("/proc/self/fd").size || readdirSync("/proc/self/fd").length;
  } catch {
    return 0; // Not Linux.
  }
}

function readProc(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return ""; // Not Linux.
  }
}
