/**
 * A member's view of the cluster, from the text of its `/debug/vars` and `/metrics`. Go members serve them too.
 *
 * Source: etcd server/etcdserver/raft.go (expvar `raft.status`), api/rafthttp/metrics.go, apply/metrics.go.
 */

import type { MemberView, ReplicaView, Settings } from "./cluster-state.js";
import { isResource, type Resource, type ResourceUse, resourceStates, resourceUse } from "./resource-table.js";
import { settingsOf } from "./settings.js";

interface RaftStatus {
  readonly id: string;
  readonly term: number;
  readonly vote: string;
  readonly commit: number;
  readonly lead: string;
  readonly applied: number;
}

interface Variables {
  readonly "raft.status"?: RaftStatus;
  readonly cmdline?: readonly string[];
}

/** Throws if `variables` is not what a member serves. */
export function viewIn(variables: string, metrics: string): MemberView {
  const { "raft.status": raft, cmdline = [] } = JSON.parse(variables) as Variables;
  if (raft === undefined) throw new Error("/debug/vars has no Raft status");
  const leader = decimal(raft.lead);
  const clusterSize = Number(/^etcd_ts_auto_membership_cluster_size (\d+)$/m.exec(metrics)?.[1] ?? 0);
  const [build] = samples(metrics, "etcd_ts_build_info");
  return {
    id: decimal(raft.id),
    version: samples(metrics, "etcd_server_version")[0]?.("server_version") ?? "",
    ...(build && { build: { version: build("version"), commit: build("commit") } }),
    memberIds: knownPeersIn(metrics),
    revision: Number(/^etcd_debugging_mvcc_current_revision (\S+)$/m.exec(metrics)?.[1]) || undefined,
    term: raft.term,
    vote: decimal(raft.vote),
    leader,
    lastLeader: leader,
    lastLeaderTerm: leader === "0" ? 0 : raft.term,
    committedIndex: raft.commit,
    appliedIndex: raft.applied,
    isQuarantined: samples(metrics, "etcd_ts_quarantined").length > 0,
    ...(clusterSize > 0 ? { autoMembership: { clusterSize, steps: [] } } : {}),
    ...(samples(metrics, "etcd_ts_data_disputed").length > 0 && { isDisputed: true }),
    ...(samples(metrics, "etcd_ts_is_replica").length > 0 && { replica: replicaIn(metrics) }),
    connected: samples(metrics, "etcd_network_active_peers").map((label) => decimal(label("Remote"))),
    alarms: samples(metrics, "etcd_debugging_server_alarms").map((label) => ({
      memberId: decimal(label("server_id")),
      kind: label("alarm_type") === "CORRUPT" ? "CORRUPT" : "NOSPACE",
    })),
    resources: resourcesIn(metrics),
    settings: settingsIn(metrics, cmdline),
    uptimeSeconds: sampleOf(metrics, "etcd_ts_uptime_seconds"),
    startedSeconds: sampleOf(metrics, "process_start_time_seconds"),
  };
}

/** A member that reports no rows still shows its quotas. */
export function resourcesIn(metrics: string): readonly ResourceUse[] {
  const reported = [...metrics.matchAll(/^etcd_ts_resource_state\{resource="([\w-]+)"\} (\d)$/gm)];
  if (reported.length > 0) {
    return reported.flatMap(([, resource = "", index]) => {
      const read = (name: string): number =>
        sampleOf(metrics, `etcd_ts_resource_${name}\\{resource="${resource}"\\}`) ?? 0;
      const state = resourceStates[Number(index)];
      if (!isResource(resource) || state === undefined) return [];
      return { resource, used: read("used"), limit: read("limit"), needed: read("needed"), state };
    });
  }
  const quota = (resource: Resource, names: Readonly<Record<"used" | "limit", string>>): readonly ResourceUse[] => {
    const [used = 0, limit = 0] = [sampleOf(metrics, names.used), sampleOf(metrics, names.limit)];
    return limit > 0 ? [resourceUse(resource, { used, limit })] : [];
  };
  // Go etcd counts free pages towards the quota.
  const counted = `etcd_mvcc_db_total_size${/^etcd_ts_/m.test(metrics) ? "_in_use" : ""}_in_bytes`;
  return [
    ...quota("storage-quota", { used: counted, limit: "etcd_server_quota_backend_bytes" }),
    ...quota("memory-quota", { used: "etcd_ts_memory_quota_used_bytes", limit: "etcd_ts_memory_quota_bytes" }),
  ];
}

/** A flag that is not on the command line may be set by a variable. With a configuration file, the flags are ignored. */
function settingsIn(metrics: string, words: readonly string[]): Settings {
  const reported = samples(metrics, "etcd_ts_setting_info").map((label) => [label("flag"), label("value")]);
  if (reported.length > 0) return Object.fromEntries(reported) as Settings;
  const line = words.join("\n");
  const flag = (name: string): string | undefined =>
    /^--?config-file\b/m.test(line)
      ? undefined
      : [...line.matchAll(new RegExp(`^--?${name}[=\\n](.*)`, "gm"))].at(-1)?.[1];
  return settingsOf({
    quotaBytes: sampleOf(metrics, "etcd_server_quota_backend_bytes"),
    authToken: flag("auth-token"),
    electionMs: Number(flag("election-timeout")),
  });
}

/** `series` is a regular expression for a name with its labels. */
function sampleOf(metrics: string, series: string): number | undefined {
  const value = new RegExp(`^${series} (\\S+)$`, "m").exec(metrics)?.[1];
  return value === undefined ? undefined : Number(value);
}

function replicaIn(metrics: string): ReplicaView {
  const resource = samples(metrics, "etcd_ts_replica_shortage")[0]?.("resource");
  return {
    lagSeconds: Number(/^etcd_ts_replica_lag_seconds (\S+)$/m.exec(metrics)?.[1] ?? 0),
    shortage: resource === "disk" || resource === "memory" ? resource : undefined,
  };
}

/** Ids of the members that it knows of, connected or not. */
export function knownPeersIn(metrics: string): readonly string[] {
  return samples(metrics, "etcd_network_known_peers").map((label) => decimal(label("Remote")));
}

/** The samples of a gauge that are above zero, each as a function from a label's name to its value. */
export function samples(metrics: string, name: string): readonly ((label: string) => string)[] {
  return [...metrics.matchAll(new RegExp(`^${name}(?:\\{(.*)\\})? (\\S+)$`, "gm"))]
    .filter(([, , value]) => Number(value) > 0)
    .map(
      ([, labels = ""]) =>
        (label) =>
          new RegExp(`\\b${label}="([^"]*)"`).exec(labels)?.[1] ?? "",
    );
}

function decimal(hex: string): string {
  return BigInt(`0x${hex || 0}`).toString();
}
