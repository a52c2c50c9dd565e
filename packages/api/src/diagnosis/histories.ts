/**
 * Signs that processes have different histories. A restore may keep the ids of the cluster and of its voters, but it drops
 * all learners and starts the Raft index again. A process that it has left behind therefore seems to be furthest ahead.
 */

import { type ClusterReport, type MemberView, type ReportedMember, viewsIn } from "./cluster-state.js";

/** Whether `view` is known not to count `other` as a member of its cluster. */
export function excludes(view: MemberView, other: MemberView): boolean {
  if (view.clusterId && other.clusterId && view.clusterId !== other.clusterId) return true;
  return hasMemberList(view) && !view.memberIds?.includes(other.id);
}

/** A member that has just joined, or has started without its database, does not list itself. */
function hasMemberList({ id, memberIds }: MemberView): boolean {
  return memberIds?.includes(id) === true;
}

/** Whether it neither leads nor is connected to a leader. */
export function isCutOff({ id, leader, connected }: MemberView): boolean {
  return leader !== id && !connected.includes(leader);
}

/** The learners that still run, although the leader does not count them as members. */
export function formerLearners(report: ClusterReport): readonly ReportedMember[] {
  const leaders = viewsIn(report).filter(({ id, leader }) => id === leader);
  if (leaders.length === 0) return [];
  return [...report.members, ...(report.outsiders ?? [])].filter(
    ({ isLearner, probe: { view } }) =>
      isLearner && view !== undefined && isCutOff(view) && leaders.every((leader) => excludes(leader, view)),
  );
}

/** Corrects a report whose member list has come from a former learner. */
export function withoutFormerLearners<Report extends ClusterReport>(report: Report): Report {
  const former = formerLearners(report);
  const members = report.members.filter((member) => !former.includes(member));
  return { ...report, members, outsiders: [...new Set([...(report.outsiders ?? []), ...former])] };
}

/** Whether a restore may lie between the two. A member that has merely missed the addition of the other looks the same. */
export function mayDiverge(one: ReportedMember, other: ReportedMember): boolean {
  const [first, second] = [one.probe.view, other.probe.view];
  if (first === undefined || second === undefined || one === other) return false;
  if (excludes(first, second)) return true;
  // Within one history, a later index never has an earlier revision.
  const hasEarlierRevision = first.revision !== undefined && first.revision < (second.revision ?? 0);
  if (hasEarlierRevision && first.appliedIndex >= second.committedIndex) return true;
  // Without a voter's member list, only a connection shows that it knows a learner.
  return !one.isLearner && other.isLearner && !hasMemberList(first) && !second.connected.includes(one.id);
}
