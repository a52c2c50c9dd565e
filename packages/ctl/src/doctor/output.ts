/** The diagnosis as text and as JSON. */

import {
  type ClusterState,
  formatId,
  isUp,
  isWaiting,
  leaderOf,
  nameOf,
  nameOfId,
  type ReportedMember,
} from "@etcd-ts/api/internal";
import { table } from "@etcd-ts/cli";
import type { CheckResult } from "./result.js";

export interface Diagnosis {
  readonly status: "healthy" | "warning" | "critical";
  readonly state: ClusterState;
  readonly results: readonly CheckResult[];
}

const verdicts = {
  healthy: "The cluster is healthy.",
  warning: "The cluster works, but needs attention.",
  critical: "The cluster has a critical problem.",
};
const unseenVerdicts = {
  ...verdicts,
  healthy: "No problem was found, but the cluster was not seen to work.",
  warning: "The cluster needs attention, and not all its members were seen to work.",
};

export function diagnosisText({ status, state, results }: Diagnosis): string {
  const rows = state.members.map((member) => {
    const { view } = member.probe;
    const peers = view?.connected.filter((id) => id !== member.id).map((id) => nameOfId(state, id));
    const known = view ? [view.version, view.term, view.committedIndex, peers?.sort().join(", ")] : ["", "", "", ""];
    return [nameOf(member), formatId(member.id), roleOf(state, member), ...known].map((cell) => printable(`${cell}`));
  });
  const heads = ["member", "id", "state", "version", "term", "commit index", "connected to"];
  const lines = results.flatMap(({ check, severity, message, steps }) => [
    `${`[${severity}]`.padEnd(10)} ${check}: ${message}`,
    ...steps.flatMap(({ text, commands }, index) => [
      `           ${index + 1}. ${text}`,
      ...commands.map((command) => `                ${command}`),
    ]),
  ]);
  return `${rows.length === 0 ? "" : `${table(heads, rows)}\n`}${lines.map(printable).join("\n")}\n\n${verdictOf(status, results)}\n`;
}

/** A cluster is said to be healthy, or to work, only if it was seen to work. */
function verdictOf(status: Diagnosis["status"], results: readonly CheckResult[]): string {
  const unknown = [...new Set(results.filter(({ severity }) => severity === "unknown").map(({ check }) => check))];
  const isUnseen = results.some(({ check, severity }) => check === "progress" && severity !== "ok");
  const verdict = (isUnseen ? unseenVerdicts : verdicts)[status];
  return unknown.length === 0 ? verdict : `${verdict} Not checked: ${unknown.join(", ")}.`;
}

export function diagnosisJson({ status, state, results }: Diagnosis): string {
  const members = state.members.map((member) => {
    const { id, name, peerUrls, clientUrls, isLearner, probe } = member;
    const { version, build, term, committedIndex, appliedIndex, connected, replica } = probe.view ?? {};
    return {
      ...{ id: formatId(id), name, state: roleOf(state, member), isLearner, peerUrls, clientUrls },
      ...{ version, build, term, committedIndex, appliedIndex, replica },
      connectedTo: connected?.filter((peer) => peer !== id).map(formatId),
      error: probe.error,
    };
  });
  const clusterId = state.clusterId === "0" ? undefined : formatId(state.clusterId);
  return `${JSON.stringify({ status, clusterId, members, checks: results })}\n`;
}

function roleOf(state: ClusterState, member: ReportedMember): string {
  const { kind, view } = member.probe;
  if (kind === "unstarted") return "unstarted";
  if (isWaiting(member)) return "waiting";
  if (!isUp(state, member)) return "unreachable";
  if (view === undefined) return kind === "failed" ? "unresponsive" : "running";
  if (view.isQuarantined) return "quarantined";
  if (view.leader === "0") return "leaderless";
  if (view.replica !== undefined) return "replica";
  return member.isLearner ? "learner" : leaderOf(state) === member.id ? "leader" : "follower";
}

/** Names and errors come from members: control characters must not reach the terminal. */
function printable(text: string): string {
  return text.replace(/\p{C}/gu, "?");
}
