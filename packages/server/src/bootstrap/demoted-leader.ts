/**
 * A voter that a recovery has demoted does not know that until it has the source's data. If lost members return before,
 * it may lead them. The source must not follow it, because its own history has taken the place of that one.
 */

import { type Message, MessageType } from "@etcd-ts/raft";
import type { Member } from "../member/member.js";

type Receiver = Pick<Member, "memberId" | "membership">;

export function isFromDemotedLeader(member: Receiver, message: Message): boolean {
  if (!isFromLeader(message) || !isDemoted(member, message.from)) return false;
  // Only the sole voter knows that the sender has not been promoted since.
  return member.membership.voters().every(({ id }) => id === member.memberId);
}

export function isDemoted({ membership }: Receiver, id: bigint): boolean {
  return membership.member(id)?.isLearner === true && membership.demotedIds().includes(id);
}

export function isFromLeader({ type }: Message): boolean {
  return type === MessageType.app || type === MessageType.heartbeat;
}
