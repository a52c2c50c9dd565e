/** The checks for what will become a problem: disks, quotas, connections, settings, compaction, backups and versions. */

import {
  etcdctl,
  etcdctlFor,
  formatMoment,
  type MemberView,
  nameOf,
  type RemedyContext,
  type ReportedMember,
  resourceFindings,
  syncSecondsMax,
} from "@etcd-ts/api";
import { formatBuild } from "@etcd-ts/api/build";
import { formatDuration, humanBytes } from "@etcd-ts/cli";
import { gauge, quantileBucket } from "./metric-values.js";
import { checkResources, checkSettings } from "./resources.js";
import { type CheckResult, result } from "./result.js";

/** A member whose metrics could be read. */
export interface Measured {
  readonly member: ReportedMember;
  readonly metrics: string;
  readonly arguments: readonly string[];
}

const dayMs = 86_400_000;
/** With fewer, the 99th percentile is the single slowest one. */
const syncsMin = 100;
const oldRevisionsMax = 10_000;
const freeBytesMax = 100 << 20;
/** A daily backup may be an hour late. */
const backupAgeMsMax = dayMs + 3_600_000;
/** Changes are shipped every second. The critical lag is that of the chart's alert. */
const backupLagSeconds = { warning: 10, critical: 60 } as const;

/** Each returns no result if the metrics lack what it needs. `nowMs` is Unix time. */
export function checkMetrics(all: readonly Measured[], context: RemedyContext, nowMs: number): readonly CheckResult[] {
  // A replica raises no alarm and starts no compaction.
  const deciding = all.filter(({ member }) => member.probe.view?.replica === undefined);
  const checks = {
    disk: checkDisk(all, context),
    quota: checkQuota(deciding, context),
    compaction: checkCompaction(deciding, context, nowMs),
    backup: checkBackup(all, nowMs),
  };
  const unmeasured = context.state.members
    .filter((member) => member.probe.kind === "responded" && !all.some((each) => each.member === member))
    .map(nameOf);
  const message = `The metrics of ${unmeasured.join(", ")} cannot be read from here, so some checks below leave them out.`;
  return [
    ...(unmeasured.length === 0 ? [] : [result("metrics", "unknown", message)]),
    ...Object.entries(checks).flatMap(([name, results]) =>
      results.length > 0 ? results : [result(name, "unknown", "No member reports it.")],
    ),
    ...checkResources("connections", context),
    ...checkSettings(context),
  ];
}

/** It is `ok` only if both the space and the latency are. */
function checkDisk(all: readonly Measured[], context: RemedyContext): readonly CheckResult[] {
  const results = [...checkResources("disk", context), ...checkLatency(all)];
  const problems = results.filter(({ severity }) => severity !== "ok");
  if (problems.length > 0 || results.length === 0) return problems;
  return [result("disk", "ok", results.map(({ message }) => message).join(" "))];
}

function checkLatency(all: readonly Measured[]): readonly CheckResult[] {
  const latencies = all.flatMap(({ member, metrics }) => {
    const bucket = quantileBucket(metrics, "etcd_disk_wal_fsync_duration_seconds", 0.99);
    return bucket === undefined ? [] : [{ name: nameOf(member), ...bucket }];
  });
  const slow = latencies.filter(({ lo, count }) => lo >= syncSecondsMax && count >= syncsMin);
  const text = "Every write waits for an fsync, which should take under 10 ms. Give the member an SSD of its own.";
  if (slow.length > 0) {
    return slow.map(({ name, lo }) =>
      result(
        "disk",
        "warning",
        `More than 1% of the WAL fsyncs of ${name} since its start took over ${formatMoment(lo)}.`,
        { text, commands: [] },
      ),
    );
  }
  const [worst] = latencies.sort((a, b) => b.hi - a.hi);
  if (worst === undefined) return [];
  if (worst.lo >= syncSecondsMax)
    return [result("disk", "unknown", `${worst.name} has had a slow fsync, but too few to judge.`)];
  return [result("disk", "ok", `99% of each member's WAL fsyncs took at most ${formatMoment(worst.hi)}.`)];
}

function checkQuota(all: readonly Measured[], context: RemedyContext): readonly CheckResult[] {
  const results = checkResources("quota", context);
  const hasNoQuota = all.some(({ member }) => member.probe.view?.settings?.["quota-backend-bytes"] === "none");
  // The steps for a full database include a defragmentation.
  if (resourceFindings(context.state).some(({ worst }) => worst.resource === "storage-quota")) return results;
  const use = results.length === 0 && hasNoQuota ? [result("quota", "ok", "There is no storage quota.")] : results;
  return [...use, ...all.flatMap((each) => checkFreePages(each, context))];
}

function checkFreePages({ member, metrics }: Measured, context: RemedyContext): readonly CheckResult[] {
  const size = gauge(metrics, "etcd_mvcc_db_total_size_in_bytes") ?? 0;
  const inUse = gauge(metrics, "etcd_mvcc_db_total_size_in_use_in_bytes") ?? size;
  if (size - inUse <= Math.max(freeBytesMax, inUse)) return [];
  const command = etcdctlFor(context, [member], "--command-timeout=10m defrag");
  const step = { text: "Defragment it. A Go member serves no requests meanwhile.", commands: [command] };
  const message = `${nameOf(member)} uses only ${humanBytes(inUse)} of its database of ${humanBytes(size)}.`;
  return [result("quota", "warning", message, step)];
}

function checkCompaction(all: readonly Measured[], context: RemedyContext, nowMs: number): readonly CheckResult[] {
  const highest = (name: string): number => Math.max(0, ...all.map(({ metrics }) => gauge(metrics, name) ?? 0));
  const revision = highest("etcd_debugging_mvcc_current_revision");
  if (revision === 0) return [];
  const compacted = highest("etcd_debugging_mvcc_compact_revision");
  const history = `The history has ${revision - compacted} revision${revision - compacted === 1 ? "" : "s"}`;
  const isAutomatic = (each: Measured): boolean =>
    gauge(each.metrics, "etcd_ts_auto_compaction_enabled") === 1 ||
    each.arguments.some((word) => /^--?auto-compaction-retention($|=(?!0s?$))/.test(word));
  if (all.every(isAutomatic)) return [result("compaction", "ok", `${history}, and compaction is automatic.`)];
  // Members forget the time of the last compaction when they restart.
  const startedSeconds = Math.min(...all.map(({ metrics }) => gauge(metrics, "process_start_time_seconds") ?? 0));
  const lastMs = (highest("etcd_debugging_mvcc_db_compaction_last") || startedSeconds) * 1000;
  const old = revision - compacted - highest("etcd_debugging_mvcc_keys_total");
  if (old < oldRevisionsMax || (compacted > 0 && nowMs - lastMs < dayMs))
    return [result("compaction", "ok", `${history}.`)];
  const flag = all.every(({ metrics }) => isEtcdTs(metrics)) ? "--auto-maintenance" : "--auto-compaction-retention=1h";
  const step = {
    text: `Start the members with ${flag}. To discard all but the last 1000 revisions now:`,
    commands: [etcdctl(context, `--command-timeout=10m compaction --physical --at-least ${revision - 1000}`)],
  };
  const since = compacted > 0 ? "has not been compacted for over a day" : "has never been compacted";
  return [result("compaction", "warning", `${history} and ${since}. It grows until the quota is reached.`, step)];
}

function checkBackup(all: readonly Measured[], nowMs: number): readonly CheckResult[] {
  const highest = (name: string): number => Math.max(0, ...all.map(({ metrics }) => gauge(metrics, name) ?? 0));
  const writers = all.filter(({ member }) => takesBackups(member));
  // Another member's failures are from the time when it was the leader.
  const hasFailed = (writers.length > 0 ? writers : all).some(({ metrics }) =>
    gauge(metrics, "etcd_ts_backup_failures_total"),
  );
  const text = hasFailed
    ? 'The members log the cause as "failed to take a backup".'
    : "No attempt has failed, so one may still be running. A first backup copies the whole database, and a new leader may have to compare all of it. Run this command again in a minute, and check the backup store if nothing has changed.";
  const step = { text, commands: [] };
  const lag = highest("etcd_ts_backup_lag_seconds");
  if (lag > backupLagSeconds.warning) {
    const severity = lag > backupLagSeconds.critical ? "critical" : "warning";
    const [code] = writers.flatMap(({ member }) => member.probe.view?.backup?.errorCode ?? []);
    const cause = code === undefined ? "" : ` The error was: ${code}.`;
    return [
      result("backup", severity, `The continuous backup is at least ${wholeSeconds(lag * 1000)} behind.${cause}`, step),
    ];
  }
  const lastMs = highest("etcd_ts_backup_last_success_timestamp_seconds") * 1000;
  if (lastMs === 0 && hasFailed) {
    const message =
      "On the members that respond, every backup since their start has failed. The store may still have good backups from before that, or from other members.";
    return [result("backup", "warning", message, step)];
  }
  // A follower knows only the backups that it took as the leader.
  if (writers.length === 0 && all.some(({ member }) => member.probe.view?.backup !== undefined)) {
    return [result("backup", "unknown", "The leader takes the continuous backup, and no leader has reported on it.")];
  }
  // The lag starts at 0 on a new leader, and a store that hangs causes no failure until its time limit.
  const shipper = writers.find(({ member }) => member.probe.view?.backup?.kind === "continuous");
  if (shipper !== undefined && nowMs - lastMs > backupAgeMsMax) {
    const message = `${nameOf(shipper.member)} has just become the leader, and is starting its continuous backup. The backups of an earlier leader are not seen here.`;
    return [result("backup", "warning", message, { text: "Run this command again in a few seconds.", commands: [] })];
  }
  if (lastMs > 0) {
    const message = `The last backup is ${wholeSeconds(nowMs - lastMs)} old.`;
    if (nowMs - lastMs > backupAgeMsMax) return [result("backup", "warning", message, step)];
    return [result("backup", "ok", message)];
  }
  if (writers.length > 0) {
    const names = writers.map(({ member }) => nameOf(member)).join(", ");
    return [result("backup", "warning", `The first backup since the start of ${names} is not finished.`, step)];
  }
  return [result("backup", "unknown", "No member reports a backup. Those that other programs take are not seen here.")];
}

function takesBackups({ probe: { view } }: ReportedMember): boolean {
  return view?.backup !== undefined && (view.backup.kind === "scheduled" || view.leader === view.id);
}

/** Go etcd and releases before 1.0 report no build, so only their version of etcd is compared. */
export function checkVersions(members: readonly ReportedMember[]): readonly CheckResult[] {
  const known = members.flatMap((member) =>
    member.probe.view ? [{ ...member.probe.view, name: nameOf(member) }] : [],
  );
  const tooOld = known.filter(({ build }) => /^(0|1\.[0-3])\./.test(build?.version ?? ""));
  if (tooOld.length > 0) {
    const names = tooOld.map((each) => `${each.name} ${versionOf(each)}`).join(", ");
    const message = `These members are too old to share a cluster with 2.0, and this command may miss their problems: ${names}.`;
    const text = "Check and upgrade the cluster with release 1.5 first, or stop all members and upgrade them together.";
    return [result("versions", "warning", message, { text, commands: [] })];
  }
  const versions = new Set(known.map(({ version }) => version));
  const builds = new Set(known.flatMap(({ build }) => (build ? [formatBuild(build)] : [])));
  if (versions.size <= 1 && builds.size <= 1) {
    return [
      result("versions", "ok", `The members that respond run ${[...new Set(known.map(versionOf))].join(" and ")}.`),
    ];
  }
  const message = `The members run different versions: ${known.map((each) => `${each.name} ${versionOf(each)}`).join(", ")}.`;
  return [result("versions", "warning", message, { text: "Finish the upgrade, one member at a time.", commands: [] })];
}

function versionOf({ version, build }: MemberView): string {
  return build ? `etcd-ts ${formatBuild(build)}` : version;
}

function isEtcdTs(metrics: string): boolean {
  return /^etcd_ts_/m.test(metrics);
}

function wholeSeconds(ms: number): string {
  return formatDuration(Math.max(0, Math.round(ms / 1000)) * 1000);
}
