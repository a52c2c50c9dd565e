/**
 * Serves the scrapes of a member's counters, and of its process. The library that reads the process is loaded at the first
 * scrape, so a member that is never scraped does without it.
 */

import type { Registry } from "prom-client";
import { type Family, families } from "../metrics/families.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { memberFlow } from "../scheduler/fair-queue.js";
import type { WorkQueue } from "../scheduler/scheduler.js";
import { deferred } from "../scheduler/slices.js";
import { familyText } from "./family-text.js";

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
      const own = [...families, ...this.#ownFamilies()].map((family) => familyText(family, this.#metrics));
      const text = [await registry.metrics(), ...own].join("\n");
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
