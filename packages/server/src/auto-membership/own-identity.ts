/** Reads what `identity.ts` needs to know of a member that has been opened, and what it tells others. */

import { emptyBytes } from "@etcd-ts/api";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, EntryType, noLimit } from "@etcd-ts/raft";
import { type Member as ClusterMember, memberToJson, readContext, stringifyExact } from "@etcd-ts/store";
import type { Member } from "../member/member.js";
import { hexId } from "../peers/identity.js";
import type { OwnIdentity } from "./identity.js";
import { type Claim, idOf } from "./messages.js";
import { advertisedUrls, type JoinParts, type RunningMember } from "./parts.js";

/** `admitted`: the table with which it joined, which counts until it has applied its own addition. */
export function ownIdentity(
  parts: JoinParts,
  { member, log }: RunningMember,
  admitted: readonly ClusterMember[],
): OwnIdentity {
  const { membership, memberId: id, clusterId, appliedIndex, committedIndex } = member;
  const table = membership.members();
  const hasJoined = membership.member(id) !== undefined || membership.isRemoved(id) || admitted.length === 0;
  const lastIndex = log.lastIndex();
  // The database may be behind the log.
  const pending = lastIndex > appliedIndex ? log.entries(appliedIndex + 1, lastIndex + 1, noLimit) : [];
  const changes = (typeof pending === "string" ? [] : pending)
    .filter(({ type }) => type === EntryType.confChange)
    .map(({ index, data = emptyBytes }) => ({ ...decodeConfChange(data), index }));
  const changed = (kind: number, indexMax = lastIndex): readonly bigint[] =>
    changes.filter(({ type, index }) => type === kind && index <= indexMax).map(({ nodeId }) => nodeId);
  const idsOf = (isLearner: boolean): readonly bigint[] =>
    table.filter((each) => each.isLearner === isLearner).map((each) => each.id);
  const logged = {
    lastIndex: Math.max(lastIndex, committedIndex),
    voterIds: [...new Set([...idsOf(false), ...changed(ConfChangeType.addNode)])],
    learnerIds: [...idsOf(true), ...changed(ConfChangeType.addLearnerNode)],
  };
  const addition = changes.find(({ type, nodeId }) => nodeId === id && type === ConfChangeType.addNode);
  return {
    loggedUrls: addition && readContext({ ...addition, context: addition.context ?? emptyBytes })?.member.peerUrls,
    ...{ id, clusterId, appliedIndex, instance: parts.instance },
    advertisedUrls: advertisedUrls(parts),
    reachedUrls: parts.callers.reachedUrls,
    members: hasJoined ? table : admitted,
    removedIds: [...membership.removedIds(), ...changed(ConfChangeType.removeNode, committedIndex)],
    log: typeof pending === "string" || member.quarantine.isActive ? undefined : logged,
  };
}

export function claimOf({ instance }: JoinParts, member: Member, subjectId: string | undefined): Claim {
  return {
    id: hexId(member.memberId),
    clusterId: hexId(member.clusterId),
    isQuarantined: member.quarantine.isActive,
    members: stringifyExact(member.membership.members().map(memberToJson)),
    isSubjectRemoved: subjectId !== undefined && member.membership.isRemoved(idOf(subjectId)),
    instance,
    appliedIndex: member.appliedIndex,
    appliedTerm: member.appliedTerm,
    hasLeader: member.leader !== 0n,
  };
}
