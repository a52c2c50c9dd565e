/** What is wrong with a cluster, the worst first. */

import { type BackupFinding, backupFindings } from "./backups.js";
import { type ClusterState, type Figures, type ReportedMember, viewsIn } from "./cluster-state.js";
import { isWaiting } from "./codes.js";
import {
  certificateFindings,
  clockFindings,
  type Disagreement,
  divergedFindings,
  strangerFindings,
} from "./disagreements.js";
import { formerLearners, withoutFormerLearners } from "./histories.js";
import { heldCopyFindings, type IdentityFinding, joinMismatchFindings, twoClustersFindings } from "./identity.js";
import { type ProgressFinding, progressFindings } from "./progress.js";
import { type ResourceFinding, resourceFindings } from "./resources.js";
import { type SettingsFinding, settingsFindings } from "./settings.js";
import { highestCommit, isUp, leaderOf, witnessesOf } from "./topology.js";

export type Finding =
  | IdentityFinding
  | ProgressFinding
  | Disagreement
  /** `etcd console` reaches no member. */
  | { readonly kind: "noMember" }
  | { readonly kind: "noQuorum"; readonly up: number; readonly voters: number }
  | { readonly kind: "noLeader" }
  /** The cluster has a leader, but the member that serves the page does not. */
  | { readonly kind: "isolated" }
  | { readonly kind: "corrupt" | "noSpace"; readonly memberId: string }
  /** The data of `members` differ from another version, and no majority says which is right. */
  | { readonly kind: "disputed"; readonly members: readonly ReportedMember[] }
  | { readonly kind: "unreachable" | "unstarted" | "quarantined"; readonly member: ReportedMember }
  /** A recovery has made this voter a learner, and has not promoted it yet. */
  | { readonly kind: "demoted"; readonly member: ReportedMember }
  /** A learner runs on, although the cluster does not list it. */
  | { readonly kind: "notMember"; readonly member: ReportedMember }
  /** It runs with `--join` and has lost its data. */
  | { readonly kind: "waiting"; readonly member: ReportedMember }
  /** It does not respond to the console's probe, but other members are connected to it. */
  | { readonly kind: "unresponsive"; readonly member: ReportedMember; readonly witnesses: readonly ReportedMember[] }
  | { readonly kind: "disconnected"; readonly member: ReportedMember; readonly peer: ReportedMember }
  | ResourceFinding
  | SettingsFinding
  | { readonly kind: "behind"; readonly member: ReportedMember; readonly entries: number }
  | { readonly kind: "replicaLagging"; readonly member: ReportedMember; readonly seconds: number }
  /** A replica serves no clients for lack of `resource`. */
  | { readonly kind: "replicaShort"; readonly member: ReportedMember; readonly resource: "disk" | "memory" }
  | BackupFinding
  | { readonly kind: "slowDisk" | "stalled"; readonly seconds: number };

/** Nothing can be written, or data is wrong. */
const severe = [
  "noMember",
  "twoClusters",
  "noQuorum",
  "noLeader",
  "isolated",
  "disputed",
  "diverged",
  "noProgress",
  "corrupt",
  "noSpace",
] as const;

export type SevereKind = (typeof severe)[number];

export function isSevere(kind: Finding["kind"]): kind is SevereKind {
  return (severe as readonly string[]).includes(kind);
}

/** A stall is worth knowing about, but it is over. */
export function isCurrent({ kind }: Finding): boolean {
  return kind !== "stalled";
}

/** Followers are this far behind for a moment whenever much is written. */
const entriesBehindMax = 5000;
/** Clients commonly give a request five seconds. */
export const replicaLagSecondsMax = 5;
/** A heartbeat interval: a slower fsync delays every write noticeably. */
export const syncSecondsMax = 0.1;
/** An election timeout: a member that is silent for so long counts as failed. */
const delaySecondsMax = 1;
/** Samples of the last minutes, of ten seconds each. */
const recentSamples = 18;
/** An idle member has samples only for the intervals in which it wrote. */
const syncSamplesMin = 6;

export function findingsIn(reported: ClusterState): readonly Finding[] {
  const state = withoutFormerLearners(reported);
  if (viewsIn(state).length === 0) return [{ kind: "noMember" }];
  const alarms = state.alarms.map(
    ({ kind, memberId }): Finding => ({ kind: kind === "CORRUPT" ? "corrupt" : "noSpace", memberId }),
  );
  const disputed = state.members.filter(({ probe }) => probe.view?.isDisputed === true);
  const twoClusters = twoClustersFindings(state);
  const progress = progressFindings(state);
  const isFull = alarms.some(({ kind }) => kind === "noSpace");
  const resources = resourceFindings(state).filter(({ worst }) => !isFull || worst.resource !== "storage-quota");
  return [
    ...twoClusters,
    ...leadershipFindings(state),
    ...(disputed.length > 0 ? [{ kind: "disputed", members: disputed } as const] : divergedFindings(state)),
    ...progress.filter(({ kind }) => isSevere(kind)),
    ...alarms,
    ...resources.filter(({ isCritical }) => isCritical),
    ...(twoClusters.length > 0 ? [] : strangerFindings(state)),
    ...formerLearners(state).map((member): Finding => ({ kind: "notMember", member })),
    ...demotedFindings(state),
    ...state.members.flatMap((member) => memberFindings(state, member)),
    ...certificateFindings(state),
    ...progress.filter(({ kind }) => !isSevere(kind)),
    ...clockFindings(state),
    ...heldCopyFindings(state),
    ...joinMismatchFindings(state),
    ...resources.filter(({ isCritical }) => !isCritical),
    ...settingsFindings(state),
    ...latencyFindings(state),
    ...backupFindings(state),
  ];
}

export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

function leadershipFindings(state: ClusterState): readonly Finding[] {
  const voters = state.members.filter(({ isLearner }) => !isLearner);
  const up = voters.filter((member) => isUp(state, member)).length;
  if (leaderOf(state) === undefined) {
    return [up < quorumOf(voters.length) ? { kind: "noQuorum", up, voters: voters.length } : { kind: "noLeader" }];
  }
  return viewsIn(state).some(({ id, leader }) => id === state.servedBy && leader === "0") ? [{ kind: "isolated" }] : [];
}

/** One that does not respond cannot be promoted, and is a finding already. */
function demotedFindings(state: ClusterState): readonly Finding[] {
  const ids = viewsIn(state).flatMap(({ demotedIds = [] }) => demotedIds);
  return state.members
    .filter(({ id, isLearner, probe }) => isLearner && probe.kind === "responded" && ids.includes(id))
    .map((member) => ({ kind: "demoted", member }));
}

function memberFindings(state: ClusterState, member: ReportedMember): readonly Finding[] {
  const { kind, view } = member.probe;
  if (kind === "unstarted") return [{ kind, member }];
  if (isWaiting(member)) return [{ kind: "waiting", member }];
  if (!isUp(state, member)) return [{ kind: "unreachable", member }];
  if (kind === "failed") return [{ kind: "unresponsive", member, witnesses: witnessesOf(state, member) }];
  if (view === undefined) return [];
  // An alarm that names the member is a finding of its own.
  const hasAlarm = state.alarms.some((alarm) => alarm.kind === "CORRUPT" && alarm.memberId === member.id);
  const findings: Finding[] = view.isQuarantined && !hasAlarm ? [{ kind: "quarantined", member }] : [];
  for (const peer of state.members) {
    if (peer === member || peer.probe.kind !== "responded" || view.connected.includes(peer.id)) continue;
    // Members that have started without their databases do not know each other's URLs.
    if (view.isQuarantined && peer.probe.view?.isQuarantined) continue;
    // A connection that both ends miss is reported once.
    const isReportedByPeer = peer.probe.view?.connected.includes(member.id) === false && peer.id < member.id;
    if (!isReportedByPeer) findings.push({ kind: "disconnected", member, peer });
  }
  const entries = highestCommit(state) - view.appliedIndex;
  const { lagSeconds: seconds = 0, shortage: resource } = view.replica ?? {};
  if (resource !== undefined) findings.push({ kind: "replicaShort", member, resource });
  // Without a leader every replica lags, and that is a finding already.
  if (seconds > replicaLagSecondsMax && leaderOf(state) !== undefined) {
    findings.push({ kind: "replicaLagging", member, seconds });
  } else if (entries > entriesBehindMax) findings.push({ kind: "behind", member, entries });
  return findings;
}

function latencyFindings({ lastHour }: ClusterState): readonly Finding[] {
  const findings: Finding[] = [];
  const sync = median(lastHour?.logSync ?? []);
  if (sync > syncSecondsMax) findings.push({ kind: "slowDisk", seconds: sync });
  const delay = Math.max(0, ...recent(lastHour?.loopDelay ?? []));
  if (delay > delaySecondsMax) findings.push({ kind: "stalled", seconds: delay });
  return findings;
}

function recent(figures: Figures): readonly number[] {
  return figures.slice(-recentSamples).filter((value): value is number => value !== null);
}

/** A single slow write is not a finding. */
function median(figures: Figures): number {
  const sorted = [...recent(figures)].sort((a, b) => a - b);
  return sorted.length < syncSamplesMin ? 0 : (sorted[Math.floor(sorted.length / 2)] ?? 0);
}
