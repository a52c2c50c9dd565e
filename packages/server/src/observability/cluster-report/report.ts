/**
 * `/console/cluster.json`: what every member says about itself, collected without consensus, so that it is available
 * during an outage. Members and `etcd console` both serve it. All ids are decimal digits, and "0" means none.
 *
 * Nobody can sign in without a quorum, so the report needs no token. It holds only what each member's `/metrics` and
 * `/debug/vars` show to everyone; names and URLs are included only where the member list is open to the caller.
 */

import { type BackupView, waitingToJoin } from "@etcd-ts/api/internal";

export interface ClusterReport {
  readonly clusterId: string;
  /** The member that handles the page's requests. */
  readonly servedBy: string;
  /** The report comes from `etcd console`, not from a member. */
  readonly isProxied: boolean;
  /** Names, URLs and error messages have been left out. */
  readonly isRedacted: boolean;
  readonly members: readonly ReportedMember[];
}

export interface ListedMember {
  readonly id: string;
  /** Empty until the member has started for the first time. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface ReportedMember extends ListedMember {
  readonly probe: Probe;
}

/** The result of asking a member directly. */
export type Probe =
  /** A Go member that is asked at its peer port responds, but gives no view. */
  | { readonly kind: "responded"; readonly view?: MemberView | undefined }
  | { readonly kind: "failed"; readonly error: string }
  /** It has never started, or `etcd console` does not know its address. */
  | { readonly kind: "unstarted" | "skipped" };

/** A member's own view of itself and of the cluster. */
export interface MemberView {
  readonly id: string;
  readonly version: string;
  readonly term: number;
  readonly vote: string;
  readonly leader: string;
  /** The most recent leader that it is known to have had, and that leader's term. */
  readonly lastLeader: string;
  readonly lastLeaderTerm: number;
  readonly committedIndex: number;
  readonly appliedIndex: number;
  /** It has found its data to be damaged. That raises no alarm while other members are healthy. */
  readonly isQuarantined: boolean;
  /** Absent unless it is trying to replace its damaged database. */
  readonly repair?: RepairState | undefined;
  /** Absent unless it takes backups. */
  readonly backup?: BackupView | undefined;
  /** The peers with which it has a working connection. */
  readonly connected: readonly string[];
  readonly alarms: readonly { readonly memberId: string; readonly kind: string }[];
  /** Absent unless it runs with `--join`. */
  readonly autoMembership?: AutoMembershipView | undefined;
}

export interface AutoMembershipView {
  /** The number of voters that this member is configured for. */
  readonly clusterSize: number;
  /** On the leader: why the next step is held back, as a sentence that names nobody. */
  readonly waitingFor?: string | undefined;
  /** The latest steps that this member has taken since it started, oldest first. */
  readonly steps: readonly MembershipStep[];
}

export type MembershipStepKind =
  | "found"
  | "join"
  | "set-aside"
  | "add-learner"
  | "promote"
  | "remove-replaced"
  | "remove-dead"
  | "remove-surplus"
  | "remove-learner";

export interface MembershipStep {
  /** Milliseconds since the Unix epoch. */
  readonly time: number;
  /** A `MembershipStepKind`, or a step of a later release. */
  readonly step: string;
  /** The member that the step concerns. */
  readonly memberId: string;
  /** Empty when it is unknown or redacted. */
  readonly name: string;
}

/**
 * `waiting`: no peer has sent a copy yet. `unsupported`: the healthy peers are Go etcd or an earlier release. That and
 * `no-healthy-peer` need an operator.
 */
export type RepairState = "waiting" | "copying" | "unsupported" | "no-healthy-peer";

/** How long a member has to respond. The page waits longer for the whole report. */
export const probeTimeoutMs = 2000;

export function redacted(report: ClusterReport): ClusterReport {
  const members = report.members.map(({ id, isLearner, probe }) => ({
    ...{ id, isLearner, name: "", peerUrls: [], clientUrls: [] },
    probe: redactedProbe(probe),
  }));
  return { ...report, isRedacted: true, members };
}

function redactedProbe(probe: Probe): Probe {
  if (probe.kind === "failed") return probe.error === waitingToJoin ? probe : { ...probe, error: "" };
  if (probe.kind !== "responded" || probe.view?.autoMembership === undefined) return probe;
  const { autoMembership } = probe.view;
  const steps = autoMembership.steps.map((step) => ({ ...step, name: "" }));
  return { ...probe, view: { ...probe.view, autoMembership: { ...autoMembership, steps } } };
}

/** Callers share a result while it is pending and for `ms` afterwards, so that requests cannot multiply the probes. */
export function shared<Result>(now: () => number, ms: number, compute: () => Promise<Result>): () => Promise<Result> {
  let result: Promise<Result> | undefined;
  let expiresAt = 0;
  return () => {
    if (result === undefined || now() >= expiresAt) {
      expiresAt = Number.POSITIVE_INFINITY;
      result = compute().finally(() => {
        expiresAt = now() + ms;
      });
    }
    return result;
  };
}
