/** Brings the metrics up to date that mirror a member's state; to be called before a scrape. */

import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import type { WatchHub } from "@etcd-ts/store";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { Quarantine } from "../quarantine/quarantine.js";
import { serverVersion } from "../version.js";
import type { LearnerMonitor } from "./learner-monitor.js";
import type { Live, MemberParts } from "./member-parts.js";

export interface MirroredMember
  extends Pick<MemberParts, "alarms" | "auth" | "memberId" | "membership" | "mvcc" | "settings"> {
  readonly watchHub: WatchHub;
  readonly backend: Live["backend"];
  readonly quarantine: Quarantine;
  readonly leader: bigint;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  readonly learner: Pick<LearnerMonitor, "view">;
  readonly committedIndex: number;
  readonly appliedIndex: number;
  readonly proposalsPending: number;
  readonly openReads: number;
  readonly quotaBytes: number;
}

export function mirrorState(member: MirroredMember, metrics: MemberMetrics): void {
  const { mvcc, watchHub, backend, settings } = member;
  metrics.memberId = member.memberId.toString(16);
  metrics.serverVersion = serverVersion;
  metrics.clusterVersion = (member.membership.clusterVersion() ?? "").split(".").slice(0, 2).join(".");
  metrics.hasLeader = member.leader === 0n ? 0 : 1;
  metrics.isLeader = member.isLeader ? 1 : 0;
  metrics.isLearner = member.isLearner ? 1 : 0;
  metrics.maxLearners = settings.maxLearners;
  const replica = member.learner.view;
  metrics.isReplica = replica === undefined ? 0 : 1;
  metrics.replicaLagSeconds = replica?.lagSeconds ?? 0;
  metrics.replicaShortage = replica?.shortage ?? "";
  metrics.proposalsCommitted = member.committedIndex;
  metrics.proposalsApplied = member.appliedIndex;
  metrics.proposalsPending = member.proposalsPending;
  metrics.keys = mvcc.keyCount;
  metrics.currentRevision = mvcc.currentRevision();
  metrics.compactRevision = mvcc.compactRevision();
  metrics.watchStreams = watchHub.streamCount;
  metrics.watchers = watchHub.watcherCount;
  metrics.slowWatchers = watchHub.slowWatcherCount;
  metrics.events = watchHub.eventsTotal;
  metrics.pendingEvents = watchHub.pendingEvents();
  const { counts } = mvcc;
  metrics.ranges = counts.ranges;
  metrics.puts = counts.puts;
  metrics.deletes = counts.deletes;
  metrics.txns = counts.txns;
  metrics.totalPutBytes = counts.putBytes;
  metrics.compactedKeys = counts.compactedRows;
  metrics.authRevision = member.auth.revision;
  mirrorAlarms(member, metrics);
  metrics.quarantined = member.quarantine.isActive ? 1 : 0;
  metrics.dataConfirmed = member.quarantine.data.state === "confirmed" ? 1 : 0;
  metrics.dataDisputed = member.quarantine.data.isDisputed ? 1 : 0;
  metrics.checksumFailures = member.quarantine.checksumFailures;
  // One is always open: the one that serves requests.
  metrics.dbOpenReadTransactions = member.openReads + 1;
  metrics.dbSizeBytes = backend.sizeBytes();
  metrics.dbSizeInUseBytes = backend.sizeInUseBytes();
  metrics.quotaBackendBytes = Math.max(settings.quotaBackendBytes, 0) || member.quotaBytes;
}

const alarmNames: ReadonlyMap<number, string> = new Map(Object.entries(AlarmType).map(([name, type]) => [type, name]));

/** An alarm that was ever on keeps its series, at 0. */
function mirrorAlarms({ alarms }: MirroredMember, metrics: MemberMetrics): void {
  for (const cell of metrics.alarms.cells()) cell.value = 0;
  for (const { memberId, alarm } of alarms.get(0)) {
    metrics.alarms.with(alarmNames.get(alarm) ?? String(alarm), memberId.toString(16)).value = 1;
  }
}
