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
  { member, log, firstPeers }: RunningMember,
  admitted: readonly ClusterMember[],
): OwnIdentity {
  const { membership, memberId: id, clusterId } = member;
  // Before the start only Raft knows how far the log is committed.
  const committedIndex = member.raftStatus().hardState.commit;
  const appliedIndex = tableIndexOf(member);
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
  // A founder's first entries reach the log only after it has been started.
  const founders = lastIndex === 0 && admitted.length === 0 ? firstPeers : undefined;
  const removedIds = [...membership.removedIds(), ...changed(ConfChangeType.removeNode, committedIndex)];
  const voterIds = [...idsOf(false), ...(founders?.keys() ?? []), ...changed(ConfChangeType.addNode)];
  const promotedIds = changed(ConfChangeType.addNode, committedIndex);
  const learnerIds = [...idsOf(true), ...changed(ConfChangeType.addLearnerNode)];
  const logged = {
    lastIndex: Math.max(lastIndex, committedIndex),
    voterIds: [...new Set(voterIds)].filter((each) => !removedIds.includes(each)),
    learnerIds: learnerIds.filter((each) => !promotedIds.includes(each)),
  };
  const addition = changes.find(({ type, nodeId }) => nodeId === id && type === ConfChangeType.addNode);
  const added = addition && readContext({ ...addition, context: addition.context ?? emptyBytes });
  return {
    loggedUrls: added?.member.peerUrls ?? founders?.get(id),
    ...{ id, clusterId, appliedIndex, instance: parts.instance },
    advertisedUrls: advertisedUrls(parts),
    reachedUrls: parts.callers.reachedUrls,
    members: hasJoined ? table : admitted,
    removedIds,
    log: typeof pending === "string" || member.quarantine.isActive ? undefined : logged,
  };
}

export function claimOf({ instance }: JoinParts, { member, log }: RunningMember, subjectId: string | undefined): Claim {
  const appliedIndex = tableIndexOf(member);
  const term = log.term(appliedIndex);
  return {
    id: hexId(member.memberId),
    clusterId: hexId(member.clusterId),
    isQuarantined: member.quarantine.isActive,
    members: stringifyExact(member.membership.members().map(memberToJson)),
    isSubjectRemoved: subjectId !== undefined && member.membership.isRemoved(idOf(subjectId)),
    instance,
    appliedIndex,
    appliedTerm: typeof term === "string" ? member.appliedTerm : term,
    hasLeader: member.leader !== 0n,
  };
}

/** The last entry that the member table reflects. After a restart, apply begins further back, at the log's snapshot record. */
function tableIndexOf({ appliedIndex, backend }: Member): number {
  return Math.max(appliedIndex, backend.durableIndex);
}
