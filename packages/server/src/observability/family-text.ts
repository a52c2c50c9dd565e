/**
 * A family of metrics in Prometheus' text format. prom-client would escape all labels again for each bucket of a histogram.
 * Source: prometheus.io/docs/instrumenting/exposition_formats.
 */

import type { Family } from "../metrics/families.js";
import { formatBound, type Histogram } from "../metrics/histogram.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";

export function familyText({ name, help, type, labels, read }: Family, metrics: MemberMetrics): string {
  let text = `# HELP ${name} ${help.replace(/[\\\n]/g, escaped)}\n# TYPE ${name} ${type}\n`;
  for (const series of read(metrics)) {
    const pairs = labels
      .map((label, at) => `${label}="${(series.labels[at] ?? "").replace(/[\\\n"]/g, escaped)}"`)
      .join();
    text += "value" in series ? line(name, pairs, series.value) : histogramLines(name, pairs, series.histogram);
  }
  return text;
}

function histogramLines(name: string, pairs: string, { bounds, counts, sum, count }: Histogram): string {
  const bucket = `${name}_bucket{${pairs}${pairs && ","}le="`;
  let [text, cumulative] = ["", 0];
  for (const [at, bound] of bounds.entries()) {
    cumulative += counts[at] ?? 0;
    text += `${bucket}${formatBound(bound)}"} ${cumulative}\n`;
  }
  return `${text}${bucket}+Inf"} ${count}\n${line(`${name}_sum`, pairs, sum)}${line(`${name}_count`, pairs, count)}`;
}

function line(name: string, pairs: string, value: number): string {
  const number = Math.abs(value) === Number.POSITIVE_INFINITY ? (value > 0 ? "+Inf" : "-Inf") : value;
  return `${name}${pairs && `{${pairs}}`} ${number}\n`;
}

function escaped(character: string): string {
  return character === "\n" ? "\\n" : `\\${character}`;
}
