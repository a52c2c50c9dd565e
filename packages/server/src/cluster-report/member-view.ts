/** This member's part of the cluster report. Other members fetch it from the peer port. */

import type { BackupView, MemberView } from "@etcd-ts/api";
import { build } from "@etcd-ts/api/build";
import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import type { Member } from "../member/member.js";
import { serverVersion } from "../version.js";

export const memberViewPath = "/members/view";

/** Returns a function that gives the current view. From now on it remembers the last leader. */
export function trackMemberView(member: Member): () => MemberView {
  let last = { lastLeader: "0", lastLeaderTerm: 0 };
  const noteLeader = (): void => {
    if (member.leader === 0n) return;
    last = { lastLeader: String(member.leader), lastLeaderTerm: member.raftStatus().hardState.term };
  };
  noteLeader();
  member.onLeaderChange(noteLeader);
  return () => {
    const { term, vote } = member.raftStatus().hardState;
    const { isActive } = member.connections;
    const peers = member.membership.members().filter(({ id }) => id !== member.memberId);
    return {
      ...last,
      id: String(member.memberId),
      version: serverVersion,
      build,
      clusterId: String(member.clusterId),
      memberIds: member.membership.members().map(({ id }) => String(id)),
      revision: member.mvcc.currentRevision(),
      term,
      vote: String(vote),
      leader: String(member.leader),
      committedIndex: member.committedIndex,
      appliedIndex: member.appliedIndex,
      log: member.logView,
      demotedIds: member.membership.demotedIds().map(String),
      isQuarantined: member.quarantine.isActive,
      isDisputed: member.quarantine.data.isDisputed,
      repair: member.quarantine.repairState,
      replica: member.learner.view,
      preference: member.preferredLeader.view,
      backup: backupView(member),
      autoMembership: member.autoMembership?.(),
      progress: member.progress?.(),
      resources: member.metrics.resources(),
      settings: member.metrics.settings,
      security: member.metrics.security(),
      uptimeSeconds: member.metrics.uptimeSeconds(),
      connected: peers.filter(({ id }) => isActive(id)).map(({ id }) => String(id)),
      alarms: member.alarms.get(AlarmType.NONE).map(({ memberId, alarm }) => ({
        memberId: String(memberId),
        kind: alarm === AlarmType.CORRUPT ? "CORRUPT" : "NOSPACE",
      })),
    };
  };
}

export function backupView({ clock, quarantine, metrics: { backup, backupState } }: Member): BackupView | undefined {
  const { lastSuccessSeconds, ...figures } = backup;
  const ageSeconds = lastSuccessSeconds > 0 ? Math.max(0, clock.wallTime() / 1000 - lastSuccessSeconds) : undefined;
  return backupState && { ...backupState, ...figures, ageSeconds, outvotedCount: quarantine.outvotedCount };
}
