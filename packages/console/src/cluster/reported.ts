/** What the members' reports show, and what they leave unknown. They are current even in a tab that is signed out. */

import { type ClusterState, leaderOf, type ReportedMember, viewsIn } from "@etcd-ts/api";

/** The leader's revision, or else that of the member that serves the page; 0 = unknown. */
export function reportedRevision(state: ClusterState): number {
  const revisionOf = (id: string | undefined): number | undefined =>
    viewsIn(state).find((view) => view.id === id)?.revision;
  return revisionOf(leaderOf(state)) ?? revisionOf(state.servedBy) ?? 0;
}

/** The members that do not report, and that may take backups: they did at their last report, or have never reported. */
export function unknownBackups({ members }: ClusterState): readonly ReportedMember[] {
  return members.filter(
    ({ probe, lastView }) => probe.kind === "failed" && (lastView === undefined || lastView.backup !== undefined),
  );
}
