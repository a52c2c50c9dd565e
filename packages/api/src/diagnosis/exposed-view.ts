/**
 * A member's view of the cluster, from the text of its `/debug/vars` and `/metrics`. Go members serve them too.
 *
 * Source: etcd server/etcdserver/raft.go (expvar `raft.status`), api/rafthttp/metrics.go, apply/metrics.go.
 */

import type { MemberView, ReplicaView } from "./cluster-state.js";

interface RaftStatus {
  readonly id: string;
  readonly term: number;
  readonly vote: string;
  readonly commit: number;
  readonly lead: string;
  readonly applied: number;
}

/** Throws if `variables` is not what a member serves. */
export function viewIn(variables: string, metrics: string): MemberView {
  const raft = (JSON.parse(variables) as { readonly "raft.status"?: RaftStatus })["raft.status"];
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
  };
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
