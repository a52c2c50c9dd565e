/** What members with `--join` report of processes that do not fit into their cluster, and who can admit new members. */

import type { ClusterReport, JoinMismatch, ReportedMember, Rival } from "./cluster-state.js";
import { leaderOf } from "./topology.js";

/** `held` is a sign only for a copy of the only voter, which needs nobody's vote and so may have served by itself. */
export type RivalSign = Rival["kind"];

export type IdentityFinding =
  /** `member` reports the process `rival`. */
  | { readonly kind: "twoClusters"; readonly member: ReportedMember; readonly sign: RivalSign; readonly rival: Rival }
  /** A process with this member's files waits at another peer URL. */
  | { readonly kind: "copyHeld"; readonly member: ReportedMember }
  /** `member` differs from each of `others` in this setting. */
  | {
      readonly kind: "joinMismatch";
      readonly member: ReportedMember;
      readonly setting: JoinMismatch["setting"];
      readonly others: readonly ReportedMember[];
    };

/** Each process is named once, however many members report it. */
export function twoClustersFindings({ members }: ClusterReport): readonly IdentityFinding[] {
  const findings = new Map<string, IdentityFinding>();
  for (const member of members) {
    for (const rival of rivalsReportedBy(member)) {
      const sign = rival.kind;
      const key = `${sign} ${sign === "other-cluster" ? rival.clusterId : rival.memberId}`;
      if (isSign(rival, members) && !findings.has(key)) findings.set(key, { kind: "twoClusters", member, sign, rival });
    }
  }
  return [...findings.values()];
}

export function heldCopyFindings({ members }: ClusterReport): readonly IdentityFinding[] {
  const held = members.flatMap(rivalsReportedBy).filter((rival) => !isSign(rival, members));
  return members
    .filter(({ id }) => held.some(({ memberId }) => memberId === id))
    .map((member) => ({ kind: "copyHeld", member }));
}

/**
 * Either side of a mismatch may report it. The member that differs from the most others is named. Of equals it is one
 * that is reported and does not report, such as an earlier release, and then a follower.
 */
export function joinMismatchFindings(report: ClusterReport): readonly IdentityFinding[] {
  const leader = leaderOf(report);
  // A refused token proves nothing of a member that is down, because another process may have its address.
  const joined = report.members
    .filter(({ probe }) => probe.view?.autoMembership !== undefined)
    .sort((a, b) => Number(a.id === leader) - Number(b.id === leader));
  return (["join-token", "cluster-name"] as const).flatMap((setting) => mismatchesAmong(joined, setting));
}

function mismatchesAmong(
  members: readonly ReportedMember[],
  setting: JoinMismatch["setting"],
): readonly IdentityFinding[] {
  const reports = ({ probe }: ReportedMember, { id }: ReportedMember): boolean =>
    probe.view?.autoMembership?.mismatches?.some((each) => each.memberId === id && each.setting === setting) === true;
  const reportCount = (member: ReportedMember): number => members.filter((other) => reports(member, other)).length;
  const [first] = members
    .map((member) => ({ member, others: members.filter((other) => reports(member, other) || reports(other, member)) }))
    .sort((a, b) => b.others.length - a.others.length || reportCount(a.member) - reportCount(b.member));
  if (first === undefined || first.others.length === 0) return [];
  const rest = members.filter((member) => member !== first.member);
  return [{ kind: "joinMismatch", setting, ...first }, ...mismatchesAmong(rest, setting)];
}

/** The leader, if it is known to run without `--join`, so that it admits nobody. */
export function leaderWithoutJoin(report: ClusterReport): ReportedMember | undefined {
  const leader = report.members.find(({ id }) => id === leaderOf(report));
  return leader !== undefined && lacksJoin(leader) ? leader : undefined;
}

/** It responds, as Go etcd, as an earlier release or without the flag. */
export function lacksJoin({ probe }: ReportedMember): boolean {
  return probe.kind === "responded" && probe.view?.autoMembership === undefined;
}

/** A voter with `--join` that can take over the leadership. */
export function leaderCandidate({ members }: ClusterReport): ReportedMember | undefined {
  return members.find(
    ({ isLearner, probe: { view } }) =>
      !isLearner && view?.autoMembership !== undefined && !view.isQuarantined && view.leader !== "0",
  );
}

function isSign({ kind, memberId }: Rival, members: readonly ReportedMember[]): boolean {
  return kind !== "held" || members.every(({ id, isLearner }) => isLearner || id === memberId);
}

function rivalsReportedBy({ probe }: ReportedMember): readonly Rival[] {
  return probe.view?.autoMembership?.rivals ?? [];
}
