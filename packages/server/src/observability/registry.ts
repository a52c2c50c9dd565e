/**
 * Renders a member's counters in Prometheus' text format. The library is loaded at the first scrape, so a member that
 * is never scraped does without it.
 */

import type { Registry } from "prom-client";
import { type Family, families, type Series } from "../metrics/families.js";
import { formatBound, type Histogram } from "../metrics/histogram.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { memberFlow } from "../scheduler/fair-queue.js";
import type { WorkQueue } from "../scheduler/scheduler.js";
import { deferred } from "../scheduler/slices.js";

export interface MetricsRegistryOptions {
  readonly queue: WorkQueue;
  /** Called before each exposition, so that fields which mirror a state can be brought up to date. */
  readonly refresh: () => void;
  /** Called when a scrape is refused because too many wait. */
  readonly onRefused?: () => void;
  /** Adds the families of the process, which only the real zone can read. */
  readonly registerProcess?: (registry: Registry) => Promise<void>;
}

export class MetricsRegistry {
  /** Source: prometheus client_golang, expfmt.FmtText. */
  readonly contentType = "text/plain; version=0.0.4; charset=utf-8; escaping=underscores";
  readonly #metrics: MemberMetrics;
  readonly #options: MetricsRegistryOptions;
  #registry: Promise<Registry> | undefined;
  #scrapes = 0;
  #scrapesUnderWay = 0;
  #scrapesRefused = 0;

  constructor(metrics: MemberMetrics, options: MetricsRegistryOptions) {
    this.#metrics = metrics;
    this.#options = options;
  }

  /** Takes milliseconds, so it waits for the scheduler. Undefined when too many wait. */
  async exposition(): Promise<string | undefined> {
    const { queue } = this.#options;
    this.#scrapesUnderWay++;
    try {
      const registry = await this.#loaded();
      if (queue.rejects(memberFlow)) {
        this.#scrapesRefused++;
        this.#options.onRefused?.();
        return undefined;
      }
      await deferred(queue);
      this.#options.refresh();
      const text = await registry.metrics();
      this.#scrapes++;
      return text;
    } finally {
      this.#scrapesUnderWay--;
    }
  }

  /** Again when it failed, as a process does that has no file descriptor left. */
  async #loaded(): Promise<Registry> {
    this.#registry ??= this.#register();
    try {
      return await this.#registry;
    } catch (error) {
      this.#registry = undefined;
      throw error;
    }
  }

  async #register(): Promise<Registry> {
    const { Registry } = await import("prom-client");
    const registry = new Registry();
    await this.#options.registerProcess?.(registry);
    for (const family of [...families, ...this.#ownFamilies()]) {
      // A registry asks its metrics for nothing but `name` and `get`; the rest of prom-client's class counts by itself.
      const metric = { name: family.name, get: () => Promise.resolve(collect(family, this.#metrics)) };
      registry.registerMetric(metric as unknown as Parameters<Registry["registerMetric"]>[0]);
    }
    return registry;
  }

  #ownFamilies(): readonly Family[] {
    return [
      {
        name: "promhttp_metric_handler_requests_in_flight",
        type: "gauge",
        help: "Scrapes under way.",
        labels: [],
        read: () => [{ labels: [], value: this.#scrapesUnderWay }],
      },
      {
        name: "promhttp_metric_handler_requests_total",
        type: "counter",
        help: "Scrapes served.",
        labels: ["code"],
        read: () => [
          { labels: ["200"], value: this.#scrapes },
          { labels: ["500"], value: 0 },
          { labels: ["503"], value: this.#scrapesRefused },
        ],
      },
    ];
  }
}

/** What prom-client's registry asks of a metric. */
interface Collected {
  readonly name: string;
  readonly help: string;
  readonly type: Family["type"];
  readonly values: readonly Sample[];
}

interface Sample {
  /** It is set only if the name differs from the family's. */
  readonly metricName?: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

function collect({ name, help, type, labels, read }: Family, metrics: MemberMetrics): Collected {
  const values: Sample[] = [];
  for (const series of read(metrics)) values.push(...samplesOf({ name, labels }, series));
  return { name, help, type, values };
}

function samplesOf(family: Pick<Family, "labels" | "name">, series: Series): readonly Sample[] {
  const labels: Record<string, string> = {};
  for (const [index, label] of family.labels.entries()) labels[label] = series.labels[index] ?? "";
  if ("value" in series) return [{ labels, value: series.value }];
  return histogramSamples(family.name, labels, series.histogram);
}

function histogramSamples(
  name: string,
  labels: Readonly<Record<string, string>>,
  histogram: Histogram,
): readonly Sample[] {
  const values: Sample[] = [];
  let cumulative = 0;
  for (const [index, bound] of histogram.bounds.entries()) {
    cumulative += histogram.counts[index] ?? 0;
    values.push({ metricName: `${name}_bucket`, labels: { ...labels, le: formatBound(bound) }, value: cumulative });
  }
  values.push({ metricName: `${name}_bucket`, labels: { ...labels, le: "+Inf" }, value: histogram.count });
  values.push({ metricName: `${name}_sum`, labels, value: histogram.sum });
  values.push({ metricName: `${name}_count`, labels, value: histogram.count });
  return values;
}
