/**
 * Reads a member's view of the cluster from `/debug/vars` and `/metrics`, which need neither a token nor a quorum.
 *
 * Source: etcd server/etcdserver/raft.go (expvar `raft.status`), api/rafthttp/metrics.go, apply/metrics.go.
 */

import type { MemberView, Probe } from "@etcd-ts/server/internal";
import { fetchText } from "./fetch-text.js";
import type { MemberRequest } from "./member-request.js";

export interface EndpointProbe {
  readonly probe: Probe;
  /** Ids of the members that it knows of, connected or not. */
  readonly peers: readonly string[];
  readonly isLearner: boolean;
}

interface RaftStatus {
  readonly id: string;
  readonly term: number;
  readonly vote: string;
  readonly commit: number;
  readonly lead: string;
  readonly applied: number;
}

/** Never rejects. */
export async function probeEndpoint(endpoint: URL, send: MemberRequest): Promise<EndpointProbe> {
  try {
    const [variables, metrics] = await Promise.all(
      ["/debug/vars", "/metrics"].map((path) => fetchText({ url: new URL(path, endpoint), send })),
    );
    if (variables === undefined || metrics === undefined) throw new Error("/debug/vars or /metrics is not served");
    const peers = samples(metrics, "etcd_network_known_peers").map((label) => decimal(label("Remote")));
    const isLearner = samples(metrics, "etcd_server_is_learner").length > 0;
    return { probe: { kind: "responded", view: viewIn(variables, metrics) }, peers, isLearner };
  } catch (error) {
    const message = error instanceof Error ? error.message || String((error as NodeJS.ErrnoException).code) : "";
    return { probe: { kind: "failed", error: message }, peers: [], isLearner: false };
  }
}

function viewIn(variables: string, metrics: string): MemberView {
  const raft = (JSON.parse(variables) as { readonly "raft.status"?: RaftStatus })["raft.status"];
  if (raft === undefined) throw new Error("/debug/vars has no Raft status");
  const leader = decimal(raft.lead);
  return {
    id: decimal(raft.id),
    version: samples(metrics, "etcd_server_version")[0]?.("server_version") ?? "",
    term: raft.term,
    vote: decimal(raft.vote),
    leader,
    lastLeader: leader,
    lastLeaderTerm: leader === "0" ? 0 : raft.term,
    committedIndex: raft.commit,
    appliedIndex: raft.applied,
    isQuarantined: samples(metrics, "etcd_ts_quarantined").length > 0,
    connected: samples(metrics, "etcd_network_active_peers").map((label) => decimal(label("Remote"))),
    alarms: samples(metrics, "etcd_debugging_server_alarms").map((label) => ({
      memberId: decimal(label("server_id")),
      kind: label("alarm_type"),
    })),
  };
}

/** The samples of a gauge that are above zero, each as a function from a label's name to its value. */
function samples(metrics: string, name: string): readonly ((label: string) => string)[] {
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
