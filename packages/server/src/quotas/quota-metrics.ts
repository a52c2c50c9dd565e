/** The quotas as metrics. They are made anew for each scrape, so the series of a deleted rule go away. */

import type { QuotaStatus } from "@etcd-ts/api/loadpb";
import { LabelledNumbers } from "../metrics/labelled.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";

export function quotaMetrics(statuses: readonly QuotaStatus[]): MemberMetrics["quotas"] {
  const metrics = { used: new LabelledNumbers(), limits: new LabelledNumbers(), violations: new LabelledNumbers() };
  for (const status of statuses.filter(({ rule }) => rule !== "")) {
    const rule = JSON.parse(status.rule) as Readonly<Record<string, number | undefined>>;
    metrics.violations.with(status.name, rule["reportOnly"] ? "report-only" : "enforced").value = status.violations;
    for (const resource of ["keys", "bytes", "leases", "watchers"] as const) {
      const limit = rule[resource];
      if (limit === undefined) continue;
      metrics.used.with(status.name, resource).value = status[resource];
      metrics.limits.with(status.name, resource).value = limit;
    }
  }
  return metrics;
}
