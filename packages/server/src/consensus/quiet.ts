/**
 * Whether anybody waits for what a follower applies next, and how the follower tells its leader that nobody does. Such a
 * follower is *quiet*, and pacing.ts sends it fewer messages. Go members are never quiet.
 */

import { createMessage, type Message, MessageType } from "@etcd-ts/raft";

export interface ClientActivity {
  proposalCount(): number;
  watcherCount(): number;
  msSinceSerializableRead(): number;
}

/** Linearizable reads do not count, because the leader hears of each. See `PacingLimits` for `quietAfterMs`. */
export function isQuiet(clients: ClientActivity, quietAfterMs: number): boolean {
  if (quietAfterMs === Number.POSITIVE_INFINITY || clients.proposalCount() > 0) return false;
  return quietAfterMs === 0 || (clients.watcherCount() === 0 && clients.msSinceSerializableRead() >= quietAfterMs);
}

/** It stands in a field that Raft neither sets nor reads in that kind of message. */
const quietMark = 1;

/** Returns the message as a quiet follower sends it. */
export function withQuietMark(message: Message): Message {
  const { type, from, to, term, index, reject } = message;
  if (type !== MessageType.appResp || reject) return message;
  return createMessage({ type, from, to, term, index, rejectHint: quietMark });
}

/** Whether a response to an append comes from a quiet follower. */
export function hasQuietMark({ reject, rejectHint }: Message): boolean {
  return !reject && rejectHint === quietMark;
}
