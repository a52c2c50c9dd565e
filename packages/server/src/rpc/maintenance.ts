/** etcdserverpb.Maintenance. Source: etcd server/etcdserver/api/v3rpc/maintenance.go. */

import { InternalField, maintenance } from "@etcd-ts/api";
import { type AlarmMember, AlarmRequest_AlarmAction, type StatusResponseInit } from "@etcd-ts/api/etcdserverpb";
import { StatusCode } from "@etcd-ts/grpc";
import {
  cancelDowngrade,
  type DowngradingMember,
  enableDowngrade,
  validateDowngrade,
} from "../maintenance/downgrade.js";
import type { Member } from "../member/member.js";
import { alarmNames } from "../member/probe.js";
import type { Refusal } from "../refusal.js";
import { isDamage } from "../storage/checksums/damage.js";
import { ImageAbortedError } from "../storage/snapshot/pin.js";
import { serverVersion } from "../version.js";
import { type Handler, type Handlers, sendWith, unary } from "./method.js";
import { snapshotService } from "./snapshot.js";

/** Source: etcd ErrUnknownMethod, which is not mapped. */
const unknownMethod: Refusal = { code: 2, message: "etcdserver: unknown method" };

/** The one-line text form of protobuf, zero fields left out. */
function alarmText(alarm: AlarmMember): string {
  const parts: string[] = [];
  if (alarm.memberId !== 0n) parts.push(`memberID:${alarm.memberId}`);
  if (alarm.alarm !== 0) parts.push(`alarm:${alarmNames[alarm.alarm] ?? alarm.alarm}`);
  return parts.join(" ");
}

/** What the maintenance service needs of the member. */
export type MaintainedMember = DowngradingMember &
  Pick<
    Member,
    | "alarms"
    | "appliedIndex"
    | "appliedTerm"
    | "backend"
    | "clock"
    | "committedIndex"
    | "defragment"
    | "digest"
    | "hashKv"
    | "headerFields"
    | "images"
    | "isLearner"
    | "leader"
    | "mvcc"
    | "preferredLeader"
    | "quarantine"
    | "quotaBytes"
    | "requests"
    | "storageVersion"
  >;

export function maintenanceServices(member: MaintainedMember): Handlers {
  return new Map([
    snapshotService(member),
    unary(maintenance.status, (_context, _request, respond) => respond(statusOf(member))),

    unary(maintenance.alarm, (context, { action }, respond, bytes) => {
      const refusal = action === AlarmRequest_AlarmAction.GET ? undefined : member.requests.refusalTo(context, "root");
      if (refusal !== undefined) return context.refuse(refusal);
      const write = { field: InternalField.alarm, bytes, costBytes: 0, refusal: undefined };
      member.requests.write(context, { ...write, result: "alarm" }, (outcome) => {
        respond({ header: member.headerFields(member.mvcc.currentRevision()), alarms: outcome.alarms });
      });
    }),

    unary(maintenance.defragment, (context, _request, respond) => {
      member.defragment().then(
        (refusal) => (refusal === undefined ? respond({}) : context.refuse(refusal)),
        (error: unknown) => context.refuse({ code: 13, message: String(error) }),
      );
    }),

    unary(maintenance.moveLeader, (context, { targetId }, respond) => {
      member.preferredLeader.moveLeader(targetId, (refusal, hold) => {
        if (refusal !== undefined) return context.refuse(refusal);
        if (hold === undefined) return respond({});
        const value = hold === "unlimited" ? hold : String(hold.durationMs / 1000);
        sendWith(context.call, maintenance.moveLeader.response, {});
        context.call.end({ code: 0, message: "", trailers: [["leader-hold", value]] });
      });
    }),

    downgradeService(member),

    unary(maintenance.hash, (context, _request, respond) => {
      member.images.hash().then(
        (hash) => respond({ header: member.headerFields(member.mvcc.currentRevision()), hash }),
        (error: unknown) => context.refuse(hashRefusal(error)),
      );
    }),

    unary(maintenance.hashKv, (context, request, respond) => {
      const current = member.mvcc.currentRevision();
      const giveUp = member.hashKv(request.revision, (result) => {
        if (typeof result === "string") return context.refuse(result);
        respond({
          header: member.headerFields(current),
          hash: result.hash,
          compactRevision: result.compactRevision,
          hashRevision: result.hashRevision,
        });
      });
      context.onCancel(giveUp);
    }),
  ]);
}

function statusOf(member: MaintainedMember): StatusResponseInit {
  const { membership, alarms, backend } = member;
  const downgrade = membership.downgrade();
  const errors = member.leader === 0n ? ["etcdserver: no leader"] : [];
  for (const alarm of alarms.get(0)) errors.push(alarmText(alarm));
  if (member.quarantine.finding !== undefined) errors.push(`quarantined: ${member.quarantine.finding}`);
  return {
    header: member.headerFields(member.mvcc.currentRevision()),
    version: serverVersion,
    dbSize: backend.sizeBytes(),
    dbSizeInUse: backend.sizeInUseBytes(),
    dbSizeQuota: member.quotaBytes,
    leader: member.leader,
    raftIndex: member.committedIndex,
    raftAppliedIndex: member.appliedIndex,
    raftTerm: member.appliedTerm,
    isLearner: member.isLearner,
    storageVersion: member.storageVersion,
    errors,
    downgradeInfo: { enabled: downgrade.enabled, targetVersion: downgrade.targetVersion },
  };
}

function downgradeService(member: MaintainedMember): [path: string, handler: Handler] {
  return unary(maintenance.downgrade, (context, { action, version }, respond) => {
    const finish = (refusal: Refusal | undefined): void => {
      if (refusal !== undefined) return context.refuse(refusal);
      const clusterVersion = member.membership.clusterVersion() ?? "";
      const header = member.headerFields(member.mvcc.currentRevision());
      respond({ header, version: clusterVersion.split(".").slice(0, 2).join(".") });
    };
    switch (action) {
      case 0:
        return validateDowngrade(member, version, finish);
      case 1:
        return enableDowngrade(member, version, finish);
      case 2:
        return cancelDowngrade(member, () => finish(undefined));
      default:
        return context.refuse(unknownMethod);
    }
  });
}

function hashRefusal(error: unknown): Refusal {
  if (error instanceof ImageAbortedError) return { code: StatusCode.unavailable, message: error.message };
  return isDamage(error) ? "corrupt" : "stopped";
}
