/**
 * `--force-new-cluster` is a recovery with this member as its source, which keeps no other member.
 * Source of the flag: etcd server/etcdserver/bootstrap.go bootstrapWALFromSnapshot.
 */

import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, type Entry, EntryType } from "@etcd-ts/raft";
import type { Member } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import { jumpFrom, type Position } from "../storage/revision-jump.js";
import type { Identity } from "./open-log.js";
import type { StoredPlan } from "./stored-plan.js";

export interface ForcedMember extends Identity {
  /** The members as of the last entry that the database has applied, and the entries after that one. */
  readonly members: readonly Member[];
  readonly entries: readonly Entry[];
  readonly commit: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The highest numbers that are known to be used. */
  readonly highest: Position;
}

/** Undefined if there is no other member. Throws `BootstrapError`. */
export function forcedPlan(member: ForcedMember, nowMs: number): StoredPlan | undefined {
  const { memberId, members, entries, lastIndex, lastTerm, highest } = member;
  const committed = rolesAfter(
    members,
    entries.filter(({ index }) => index <= member.commit),
  );
  // No voter would be left.
  if (committed.get(memberId) !== "voter")
    throw new BootstrapError("--force-new-cluster needs the data of a voting member");
  const others = [...committed, ...rolesAfter(members, entries)].filter(([id]) => id !== memberId);
  if (others.length === 0) return undefined;
  // Nothing can have been committed without the only voter, so no revision is lost.
  const next = others.some(([, role]) => role === "voter")
    ? jumpFrom(highest, [nowMs])
    : { index: lastIndex + 1, term: highest.term + 1, revision: 0 };
  const ids = { clusterId: String(member.clusterId), source: String(memberId) };
  return { ...ids, lastIndex, lastTerm, kept: [], ...next, isForced: true };
}

function rolesAfter(members: readonly Member[], entries: readonly Entry[]): ReadonlyMap<bigint, "voter" | "learner"> {
  const roles = new Map<bigint, "voter" | "learner">();
  for (const { id, isLearner } of members) roles.set(id, isLearner ? "learner" : "voter");
  for (const { type, data } of entries) {
    if (type !== EntryType.confChange || data === undefined) continue;
    const { type: kind, nodeId } = decodeConfChange(data);
    if (kind === ConfChangeType.addNode) roles.set(nodeId, "voter");
    else if (kind === ConfChangeType.addLearnerNode) roles.set(nodeId, "learner");
    else if (kind === ConfChangeType.removeNode) roles.delete(nodeId);
  }
  return roles;
}
