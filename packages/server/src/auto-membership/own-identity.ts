/** Reads a member's identity from its flags, database and log, and builds what the member tells others about it. */

import { emptyBytes } from "@etcd-ts/api";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, EntryType, noLimit } from "@etcd-ts/raft";
import { type Member as ClusterMember, memberToJson, readContext, stringifyExact } from "@etcd-ts/store";
import type { Member } from "../member/member.js";
import { hexId } from "../peers/identity.js";
import { namedUrls, sharesUrl } from "./addresses.js";
import type { ForceIds } from "./force-history.js";
import { type Claim, idOf, type StatusRequest } from "./messages.js";
import { advertisedUrls, type JoinParts, type RunningMember } from "./parts.js";

export interface OwnIdentity extends ForceIds {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly clusterName: string;
  readonly recoveryId?: string | undefined;
  /** The URLs that its `--join`, its member table and its log name. */
  readonly knownUrls: readonly string[];
  /** A random value by which this process recognises its own responses. */
  readonly instance: string;
  readonly advertisedUrls: readonly string[];
  /** The URLs at which signed requests have reached this process. */
  readonly reachedUrls: readonly string[];
  readonly members: readonly ClusterMember[];
  /** The URLs with which the log adds this member, while the database has not applied that entry. */
  readonly loggedUrls?: readonly string[] | undefined;
  readonly appliedIndex: number;
  /** The members whose removal it knows to be committed. */
  readonly removedIds: readonly bigint[];
  /** The members according to the table and the log together. It is undefined if either of the two is incomplete. */
  readonly log: LoggedMembers | undefined;
}

/** An addition counts as soon as it is logged, and a removal once it is committed. A learner that is being promoted is in both lists. */
export interface LoggedMembers {
  readonly lastIndex: number;
  readonly voterIds: readonly bigint[];
  readonly learnerIds: readonly bigint[];
}

/** `admitted` is the table with which the member joined. It counts until the member has applied its own addition. */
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
  const added = changes
    .filter(({ type }) => type !== ConfChangeType.removeNode)
    .map((change) => ({
      ...change,
      urls: readContext({ ...change, context: change.context ?? emptyBytes })?.member.peerUrls,
    }));
  const members = hasJoined ? table : admitted;
  const memberUrls = [...members.map((each) => ({ nodeId: each.id, urls: each.peerUrls })), ...added]
    .filter(({ nodeId }) => !removedIds.includes(nodeId))
    .flatMap(({ urls }) => urls ?? []);
  return {
    loggedUrls:
      added.find(({ type, nodeId }) => nodeId === id && type === ConfChangeType.addNode)?.urls ?? founders?.get(id),
    knownUrls: [...namedUrls(parts.join.target), ...memberUrls, ...[...(founders?.values() ?? [])].flat()],
    clusterName: parts.clusterName,
    ...parts.history.ids,
    recoveryId: recoveryIdOf(member),
    ...{ id, clusterId, appliedIndex, instance: parts.instance },
    advertisedUrls: advertisedUrls(parts),
    reachedUrls: parts.callers.reachedUrls,
    members,
    removedIds,
    log: typeof pending === "string" || member.quarantine.isActive ? undefined : logged,
  };
}

export function isSoleVoter({ id, log }: OwnIdentity): boolean {
  return log?.voterIds.length === 1 && log.voterIds[0] === id;
}

/** The peer URLs that the member's own files give its id. */
export function storedUrlsOf({ id, members, loggedUrls }: OwnIdentity): readonly string[] {
  return members.find((member) => member.id === id)?.peerUrls ?? loggedUrls ?? [];
}

/** A member gives its URL only to known peers. Two clusters that have met would otherwise call each other for ever. */
export function requestOf(own: OwnIdentity, url: string): StatusRequest {
  return { subjectId: hexId(own.id), senderUrl: sharesUrl(own.knownUrls, [url]) ? own.advertisedUrls[0] : undefined };
}

export function claimOf(
  { instance, history }: JoinParts,
  { member, log }: RunningMember,
  subjectId: string | undefined,
): Claim {
  const appliedIndex = tableIndexOf(member);
  const term = log.term(appliedIndex);
  return {
    id: hexId(member.memberId),
    clusterId: hexId(member.clusterId),
    isQuarantined: member.quarantine.isActive,
    members: stringifyExact(member.membership.members().map(memberToJson)),
    isSubjectRemoved: subjectId !== undefined && member.membership.isRemoved(idOf(subjectId)),
    instance,
    forceId: history.ids.forceId,
    recoveryId: recoveryIdOf(member),
    appliedIndex,
    appliedTerm: typeof term === "string" ? member.appliedTerm : term,
    hasLeader: member.leader !== 0n,
  };
}

/** No two recoveries go on at the same revision. The id has the form of a force id. */
function recoveryIdOf({ membership }: Member): string | undefined {
  return membership.lastRecovery?.revision.toString(16).padStart(16, "0");
}

/** The last entry that the member table reflects. After a restart, apply begins further back, at the log's snapshot record. */
function tableIndexOf({ appliedIndex, backend }: Member): number {
  return Math.max(appliedIndex, backend.durableIndex);
}
