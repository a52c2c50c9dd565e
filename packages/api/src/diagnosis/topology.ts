/** Conclusions from the members' views: who is up, who leads, and whose log goes furthest. */

import { type ClusterReport, nameOf, type ReportedMember, viewsIn } from "./cluster-state.js";
import { isCertificateRefused } from "./codes.js";
import { formatId } from "./format.js";

/** The members that have a working connection to this one. */
export function witnessesOf({ members }: ClusterReport, { id }: ReportedMember): readonly ReportedMember[] {
  return members.filter(({ probe }) => probe.view?.connected.includes(id));
}

/** It responds, or another member is connected to it. */
export function isUp(report: ClusterReport, member: ReportedMember): boolean {
  return member.probe.kind === "responded" || witnessesOf(report, member).length > 0;
}

/** The voters that count as down because the TLS handshake with them fails. They may be serving other clients. */
export function refusingVotersOf(report: ClusterReport): readonly ReportedMember[] {
  return report.members.filter((one) => !one.isLearner && !isUp(report, one) && isCertificateRefused(one.probe));
}

/**
 * The leader of the highest term that has one. A deposed leader may not know yet that it was deposed. A learner or a
 * quarantined member does not campaign, so it goes on naming a leader that has died or stepped down.
 */
export function leaderOf(report: ClusterReport): string | undefined {
  const views = viewsIn(report).filter(
    ({ leader, term }) => leader !== "0" && !hasStoppedLeading(report, leader, term),
  );
  return views.sort((a, b) => b.term - a.term)[0]?.leader;
}

function hasStoppedLeading(report: ClusterReport, id: string, term: number): boolean {
  const member = report.members.find((each) => each.id === id);
  if (member === undefined || member.probe.kind === "skipped") return false;
  const { view } = member.probe;
  return view === undefined ? !isUp(report, member) : view.term >= term && view.leader !== id;
}

export interface LastLeader {
  readonly id: string;
  readonly term: number;
  /** False when no member remembers a leader, and this is the candidate for which one last voted. */
  readonly isCertain: boolean;
}

export function lastLeaderOf(report: ClusterReport): LastLeader | undefined {
  const views = [...viewsIn(report)];
  const [known] = views
    .filter(({ lastLeader }) => lastLeader !== "0")
    .sort((a, b) => b.lastLeaderTerm - a.lastLeaderTerm);
  if (known !== undefined) return { id: known.lastLeader, term: known.lastLeaderTerm, isCertain: true };
  const [voter] = views.filter(({ vote }) => vote !== "0").sort((a, b) => b.term - a.term);
  return voter && { id: voter.vote, term: voter.term, isCertain: false };
}

export function highestCommit(report: ClusterReport): number {
  return Math.max(0, ...viewsIn(report).map(({ committedIndex }) => committedIndex));
}

export function hasAutoMembership(report: ClusterReport): boolean {
  return viewsIn(report).some(({ autoMembership }) => autoMembership !== undefined);
}

export function nameOfId({ members }: ClusterReport, id: string): string {
  const member = members.find((each) => each.id === id);
  return member === undefined ? formatId(id) : nameOf(member);
}

/** etcd has no cluster name. This is what its members' names share, such as `prod` of `prod-0` and `prod-1`; or empty. */
export function clusterName({ members }: Pick<ClusterReport, "members">): string {
  const [first = "", ...others] = members.map(({ name }) => name).filter((name) => name !== "");
  if (others.length === 0) return first;
  let length = 0;
  while (length < first.length && others.every((name) => name[length] === first[length])) length++;
  // The last word is cut off where the names begin to differ, unless only a number follows it.
  const shared = first.slice(0, length);
  return (/^\d*$/.test(first.slice(length)) ? shared : shared.replace(/[^-_.]*$/, "")).replace(/[-_.\d]*$/, "");
}
