/**
 * Which raft messages of other members are let through to raft, whichever way they came: those that are for this member,
 * of none that was removed, with entries that every member can apply. The sender need not be known: a member that lags
 * behind may not have heard yet of the one that leads.
 *
 * Source: etcd server/etcdserver/server.go Process, which does not look at the entries.
 */

import { DecodeError, emptyBytes, latin1FromBytes } from "@etcd-ts/api";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { type Entry, EntryType, type Message, MessageType } from "@etcd-ts/raft";
import { faultOfRequest } from "@etcd-ts/store";
import type { PostResponse } from "../env.js";
import { boundProposalType } from "../retries/peer-messages.js";
import type { LocalIdentity } from "./identity.js";

export interface Recipient {
  readonly local: Pick<LocalIdentity, "memberId">;
  isRemoved(id: bigint): boolean;
}

export interface EntryId {
  readonly term: number;
  readonly index: number;
}

const otherRecipient = "cannot process message to mismatch member";

/**
 * Whether a peer's response says that the sender was removed. A member that has replaced the recipient at its URL also
 * responds with 403; etcd's senders take that for their own removal, and stop.
 */
export function reportsRemoval({ status, body }: Pick<PostResponse, "body" | "status">): boolean {
  return status === 403 && !latin1FromBytes(body).includes(otherRecipient);
}

/** Why a message is not this member's to process; undefined when it is. */
export function misdirected({ from, to }: Message, recipient: Recipient): string | undefined {
  if (recipient.isRemoved(from)) return "cannot process message from removed member";
  return to === recipient.local.memberId ? undefined : otherRecipient;
}

/** Whether it asks for a vote for a log that ends before `committed`. Only voters that have lost entries would elect that. */
export function isCandidateBehind({ type, logTerm, index }: Message, committed: EntryId): boolean {
  const asksForVote = type === MessageType.vote || type === MessageType.preVote;
  return asksForVote && (logTerm - committed.term || index - committed.index) < 0;
}

/** Why no correct member sends this message, but by `/raft/snapshot`; undefined when one may. */
export function malformed({ type, entries }: Message): string | undefined {
  // Raft would wait for a database that does not come.
  if (type === MessageType.snap) return "wrong raft message type";
  // The entries of other types are no log entries.
  if (type !== MessageType.app && type !== MessageType.prop && type !== boundProposalType) return undefined;
  for (const entry of entries) {
    const fault = faultOfEntry(entry);
    if (fault !== undefined) return `entry ${entry.index} cannot be applied: ${fault}`;
  }
  return undefined;
}

function faultOfEntry({ type, data = emptyBytes }: Entry): string | undefined {
  if (type === EntryType.normal) return faultOfRequest(data);
  if (type !== EntryType.confChange) return `an entry of type ${type}`;
  try {
    decodeConfChange(data);
    return undefined;
  } catch (error) {
    if (error instanceof DecodeError) return error.message;
    throw error;
  }
}
