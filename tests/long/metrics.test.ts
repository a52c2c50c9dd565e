/**
 * Nothing is exposed that nobody feeds. The list is that of the exposition itself: a family that is added without a
 * writer, or without a way to drive it here, fails.
 */

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextIteration } from "node:timers/promises";
import { EtcdClient, op } from "@etcd-ts/client";
import { type Etcd, startEtcd } from "@etcd-ts/server";
import { families, MemberMetrics } from "@etcd-ts/server/internal";
import { drawOptions, simulate } from "@etcd-ts/sim";
import { afterAll, expect, test } from "vitest";
import { until } from "../../harness/cluster/cluster.js";
import { freePorts } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

const autoMembership = "../../../tests/long/auto-membership.test.ts";
const damagedRows = "../../../tests/long/damaged-rows.test.ts";
const resources = "../../../tests/e2e/slow/resources.test.ts";
const quotas = "../../../tests/e2e/quotas.test.ts";
const repair = "../../../tests/long/repair.test.ts";

/** What rare failures count is driven by the tests of the parts that fail. */
const drivenByParts: Readonly<Record<string, readonly [file: string, text: string]>> = {
  etcd_network_peer_received_failures_total: ["peers/streams.test.ts", "receivedFailures: 1"],
  etcd_network_snapshot_receive_failures: [
    "peers/snapshot-transfer.test.ts",
    "snapshotReceived).toMatchObject({ failures: 1",
  ],
  etcd_network_snapshot_receive_inflights_total: ["peers/snapshot-transfer.test.ts", "inflight: 0"],
  etcd_network_snapshot_send_failures: ["peers/snapshot-transfer.test.ts", "successes: 0, failures: 1"],
  etcd_network_snapshot_send_inflights_total: ["peers/snapshot-transfer.test.ts", "inflight: 0"],
  etcd_ts_auto_membership_cluster_size: [autoMembership, "etcd_ts_auto_membership_cluster_size 3"],
  etcd_ts_auto_membership_steps_total: [autoMembership, "etcd_ts_auto_membership_steps_total"],
  etcd_ts_auto_compaction_enabled: ["../../../tests/long/auto-maintenance.test.ts", "autoCompactionEnabled"],
  etcd_ts_auto_maintenance_total: ["../../../tests/long/auto-maintenance.test.ts", "metrics.autoMaintenance"],
  etcd_ts_repairs_total: [repair, "etcd_ts_repairs_total"],
  etcd_ts_repair_failures_total: [repair, "etcd_ts_repair_failures_total"],
  etcd_ts_repair_blocked: [repair, "etcd_ts_repair_blocked"],
  etcd_ts_repair_received_bytes_total: [repair, "etcd_ts_repair_received_bytes_total"],
  etcd_ts_repair_sent_bytes_total: [repair, "etcd_ts_repair_sent_bytes_total"],
  etcd_ts_quota_used: [quotas, "etcd_ts_quota_used"],
  etcd_ts_quota_limit: [quotas, "etcd_ts_quota_limit"],
  etcd_ts_quota_violations_total: [quotas, "etcd_ts_quota_violations_total"],
  etcd_ts_data_confirmed: ["../../../tests/long/data-state.test.ts", "etcd_ts_data_confirmed 1"],
  etcd_ts_data_disputed: ["../../../tests/long/data-state.test.ts", "etcd_ts_data_disputed 1"],
  etcd_ts_replica_shortage: ["../../../tests/long/replica.test.ts", 'etcd_ts_replica_shortage{resource="disk"} 1'],
  etcd_ts_resource_state: [resources, "etcd_ts_resource_state"],
  etcd_ts_uptime_seconds: [resources, "etcd_ts_uptime_seconds"],
  etcd_ts_overload_refusals_total: ["../../../tests/long/overload.test.ts", "etcd_ts_overload_refusals_total"],
  etcd_ts_quarantined: [damagedRows, "etcd_ts_quarantined 1"],
  etcd_ts_peer_checksum_mismatches_total: [
    "../../../tests/e2e/peer-checksums.test.ts",
    "etcd_ts_peer_checksum_mismatches_total",
  ],
  etcd_ts_checksum_failures_total: [damagedRows, "etcd_ts_checksum_failures_total [1-9]"],
  etcd_ts_scrubbed_bytes_total: [damagedRows, "etcd_ts_scrubbed_bytes_total [1-9]"],
  etcd_ts_scrub_last_completed_timestamp_seconds: [damagedRows, "etcd_ts_scrub_last_completed_timestamp_seconds [1-9]"],
  etcd_ts_backup_lag_seconds: ["../../../tests/long/backup-url.test.ts", "etcd_ts_backup_lag_seconds"],
  etcd_ts_backup_failures_total: ["maintenance/backup-schedule.test.ts", "failures: 1"],
  etcd_ts_audit_lines_dropped_total: ["platform/log/line-writer.test.ts", "lines.onDropped = "],
  etcd_ts_leader_handovers_total: ["member/takeover.test.ts", 'expect(handovers).toEqual({ "slow-leader": 1'],
  etcd_ts_queue_depth: ["scheduler/scheduler.test.ts", "metrics.depth"],
  etcd_ts_queue_wait_seconds: ["scheduler/scheduler.test.ts", "metrics.waitSeconds"],
  etcd_ts_queue_rejections_total: ["scheduler/scheduler.test.ts", "metrics.rejections"],
  etcd_ts_client_answer_bytes: ["rpc/client-pressure.test.ts", "metrics.answerBytesHeld"],
  etcd_ts_client_limits_reached_total: ["rpc/client-pressure.test.ts", "metrics.clientLimitsReached"],
  etcd_ts_client_connections_dismissed_total: ["rpc/client-pressure.test.ts", "connectionsDismissed: 3"],
  etcd_ts_client_connections_refused_total: ["rpc/client-pressure.test.ts", "connectionsRefused: 1"],
};

/** Names of the families that were seen to be fed. */
const fed = new Set<string>();

function look(metrics: MemberMetrics): void {
  for (const { name, read } of families) {
    if (fed.has(name)) continue;
    const hasValue = [...read(metrics)].some((series) =>
      "value" in series ? series.value !== 0 : series.histogram.count > 0,
    );
    if (hasValue) fed.add(name);
  }
}

const missing = (): readonly string[] =>
  families
    .filter(({ name, isUnused }) => !isUnused && !fed.has(name) && !(name in drivenByParts))
    .map(({ name }) => name);

const directory = mkdtempSync(join(tmpdir(), "etcd-metrics-"));
const members: Etcd[] = [];

afterAll(async () => {
  for (const member of members) await member.close();
  rmSync(directory, { recursive: true, force: true });
});

async function start(name: string, more: Readonly<Record<string, string>>): Promise<Etcd & { peerUrl: string }> {
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`) as [string, string];
  const etcd = await startEtcd({
    name,
    "data-dir": join(directory, name),
    "log-level": "fatal",
    metrics: "extensive",
    "listen-client-urls": client,
    "advertise-client-urls": client,
    "listen-peer-urls": peer,
    "initial-advertise-peer-urls": peer,
    "initial-cluster": `${name}=${peer}`,
    "warning-apply-duration": "1ns",
    ...more,
  });
  members.push(etcd);
  return { ...etcd, peerUrl: peer };
}

/** Gauges of a state are looked at while it lasts. */
function glance({ member }: Etcd): void {
  member.refreshMetrics();
  look(member.metrics);
}

async function driveKeys(etcd: Etcd, client: EtcdClient): Promise<void> {
  const { kv, lease, maintenance } = client;
  await kv.put("a", "1");
  await kv.txn({ success: [op.put("b", "1"), op.put("c", "1")] });
  await kv.delete("b");
  await kv.get("", { prefix: true });
  const { member } = etcd;
  const stream = member.watchHub.openStream({ nowMs: 0, progressIntervalMs: 1e9, fragmentBytes: 1e9 });
  const range = { key: "", kind: "range", end: undefined, noPut: false, noDelete: false, prevKv: false } as const;
  const watch = { ...range, fragment: false, progressNotify: false };
  member.watchHub.watch(stream, { ...watch, id: 1n, startRevision: 1 });
  glance(etcd);
  member.watchHub.watch(stream, { ...watch, id: 2n, startRevision: 0 });
  const { header } = await kv.put("a", "2");
  glance(etcd);
  member.watchHub.closeStream(stream);
  await kv.compact(header.revision, { physical: true });
  await lease.grant(1);
  const defragmented = maintenance.defragment();
  // It is over within milliseconds.
  while (member.metrics.defragInflight !== 1) await nextIteration();
  glance(etcd);
  await defragmented;
  await maintenance.hash();
  await maintenance.hashKv();
}

async function driveHttp(url: string): Promise<void> {
  const ask = async (path: string, body?: string): Promise<void> => {
    await (await fetch(`${url}${path}`, body === undefined ? {} : { method: "POST", body })).text();
  };
  await ask("/health");
  await ask("/readyz");
  await ask("/v3/maintenance/alarm", '{"action":"ACTIVATE","alarm":"CORRUPT"}');
  for (const member of members) glance(member);
  await ask("/health");
  await ask("/v3/maintenance/alarm", '{"action":"DEACTIVATE","alarm":"CORRUPT"}');
  // No message arrives on the stream.
  await ask("/v3/watch", "}");
}

/** A learner that is promoted too early, then in time. */
async function driveLearner(first: Etcd & { readonly peerUrl: string }, client: EtcdClient): Promise<void> {
  const [port] = await freePorts(1);
  const peerUrl = `http://127.0.0.1:${port}`;
  const { member } = await client.cluster.memberAdd([peerUrl], { learner: true });
  const id = member?.id ?? 0n;
  await expect(client.cluster.memberPromote(id)).rejects.toThrow("in sync");
  const second = await start("two", {
    "listen-peer-urls": peerUrl,
    "initial-advertise-peer-urls": peerUrl,
    "initial-cluster": `one=${first.peerUrl},two=${peerUrl}`,
    "initial-cluster-state": "existing",
  });
  glance(second);
  await until("promotion", 20_000, () => client.cluster.memberPromote(id).catch(() => undefined));
  // The loop is held up for longer than two heartbeats.
  await until("late heartbeat", 20_000, async () => {
    for (const end = performance.now() + 400; performance.now() < end;);
    return first.member.metrics.heartbeatSendFailures > 0 || undefined;
  });
}

/** Rare ones: a snapshot that was received and reported, a failed proposal, and a read whose confirmation was late. */
const fedBySimulator = [
  "etcd_network_snapshot_receive_success",
  "etcd_network_snapshot_send_success",
  "etcd_server_proposals_failed_total",
  "etcd_server_slow_read_indexes_total",
];

test("every family is fed", async () => {
  const simulated = new MemberMetrics({ extensive: false });
  // It is 1 for moments only.
  Object.defineProperty(simulated, "snapshotApplyInProgress", {
    set: () => fed.add("etcd_server_snapshot_apply_in_progress_total"),
  });
  // An isolated member soon needs a snapshot when the leader keeps a short log and does not read its WAL for it.
  const shortLog = { snapshotCount: 10, snapshotCatchupEntries: 5, walCatchUpBytesMax: 0 };
  const isolations = { seconds: 8, members: 3, faults: ["isolate"], faultIntervalMs: 1000 } as const;
  for (let seed = 16; seed < 40; seed++) {
    await simulate(drawOptions(seed, { ...shortLog, ...isolations }), { metrics: simulated });
    look(simulated);
    if (fedBySimulator.every((family) => fed.has(family))) break;
  }
  const retrying = { seconds: 5, members: 3, faults: [], retriers: 6, writeRecordBytes: 3000 } as const;
  await simulate(drawOptions(1, retrying), { metrics: simulated });
  look(simulated);
  const first = await start("one", {
    "backup-dir": join(directory, "backups"),
    "metrics-largest-prefixes": "10",
  });
  const client = new EtcdClient({ endpoints: [...first.clientUrls] });
  await driveKeys(first, client);
  await driveHttp(first.clientUrls[0] ?? "");
  await driveLearner(first, client);
  first.member.raiseCorrupt(0n, () => {});
  glance(first);
  await until("backup", 20_000, () => Promise.resolve(first.member.metrics.backup.bytes > 0 || undefined));
  const { metrics } = first.member;
  await until("prefixes", 20_000, () => Promise.resolve(metrics.prefixes.keys.size > 0 || undefined));
  glance(first);
  client.close();
  await members[1]?.close();
  await until("lost connection", 20_000, async () => {
    glance(first);
    return fed.has("etcd_network_disconnected_peers_total") || undefined;
  });
  expect(missing()).toEqual([]);
}, 120_000);

test("what the tests of parts drive, they drive", () => {
  for (const [file, text] of Object.values(drivenByParts)) {
    expect(readFileSync(join(repository, "packages/server/src", file), "utf8")).toContain(text);
  }
});
