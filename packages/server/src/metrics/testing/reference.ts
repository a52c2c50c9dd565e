/** What docs/reference/metrics.md says, read from the table of families. */

import { type Family, families } from "../families.js";

const sections: readonly (readonly [title: string, names: RegExp])[] = [
  ["Only in etcd-ts", /^etcd_ts_/],
  ["Server and consensus", /^etcd_(debugging_)?(server|cluster|auth|lease)_/],
  ["Keys and watches", /^etcd_(debugging_)?mvcc_/],
  ["Disk and snapshots", /^etcd_(debugging_)?(disk|snap)_/],
  ["Network and gRPC", /^(etcd_network|grpc)_/],
  ["Others", /^/],
];

export function metricsPage(): string {
  const sorted = families.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const tables = sections.flatMap((section) => {
    const rows = sorted.filter(
      ({ name, isUnused }) => !isUnused && sections.find(([, names]) => names.test(name)) === section,
    );
    if (rows.length === 0) return [];
    return `## ${section[0]}\n\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n${rows.map(row).join("")}`;
  });
  const unused = sorted.filter(({ isUnused }) => isUnused).map(({ name }) => `- \`${name}\`\n`);
  return `# Metrics

A member serves these at \`/metrics\`. [Monitoring](../operations/monitoring.md#metrics) says which to start with. Those without \`_ts_\` in their
name have etcd's types, labels and buckets. A histogram appears as \`NAME_bucket\`, \`NAME_sum\` and \`NAME_count\`. A metric may have no
series until its event has happened, or while its feature is off.

This page is generated from the source by \`npx vitest run --project unit metrics/reference -u\`.

${tables.join("\n")}
## Always 0

These exist because etcd has them.

${unused.join("")}
## The process

| Metrics | Meaning |
|---|---|
| \`process_*\` | CPU time, memory, open files and network bytes, as in Prometheus' clients. Some exist only on Linux. |
| \`nodejs_*\` | The heap, garbage collection, handles and the event loop's lag, as in the npm package \`prom-client\`. |
| \`os_fd_used\`, \`os_fd_limit\` | Open files, and how many may be open. |
| \`go_info\`, \`go_threads\`, \`go_goroutines\`, \`go_memstats_*\` | For etcd's dashboards: Node's version, the threads, what the event loop waits for, and the memory. |
| \`promhttp_metric_handler_requests_total\`, \`promhttp_metric_handler_requests_in_flight\` | Scrapes by status code, and those under way. |

## The gRPC proxy

[\`etcd grpc-proxy\`](../guides/proxies.md) has the metrics of its own process, \`etcd_ts_client_limits_reached_total\`, and the shared watches
and their events in \`etcd_grpc_proxy_watchers_coalescing_total\` and \`etcd_grpc_proxy_events_coalescing_total\`.
`;
}

function row({ name, type, labels, help }: Family): string {
  const names = labels.map((label) => `\`${label}\``).join(", ");
  return `| \`${name}\` | ${type} | ${names} | ${help.replaceAll("|", "\\|")} |\n`;
}
