/**
 * The two messages that safe retries add to the peer protocol. Their types are none of Raft's and they have no term, so Go
 * etcd and earlier releases drop them.
 */

import { decodeRepeat, emptyBytes, encodeRepeat, isDecodeError, messageBytes, sizeRepeat } from "@etcd-ts/api";
import { createMessage, type Entry, EntryType, type Message, MessageType } from "@etcd-ts/raft";
import { plainStatusOf } from "../refusal.js";
import { refusedEarlier, type WriteResult } from "./results.js";

/** Proposals that only the leader of `logTerm` may append, in that term. */
export const boundProposalType: MessageType = 100 as MessageType;
/** The leader of `logTerm` has not appended a proposal; `context` is a retrypb.Repeat. */
export const repeatType: MessageType = 101 as MessageType;

/** What the client of a proposal gets in place of a new entry. */
export interface Repeat extends WriteResult {
  /** The entry of the first attempt, which the member applies before it responds; 0 for none. */
  readonly index: number;
}

interface Envelope {
  readonly from: bigint;
  readonly to: bigint;
}

export function boundProposal(envelope: Envelope, term: number, proposals: readonly Pick<Entry, "data">[]): Message {
  const entries = proposals.map(({ data }): Entry => ({ type: EntryType.normal, term: 0, index: 0, data }));
  return createMessage({ type: boundProposalType, to: envelope.to, from: envelope.from, logTerm: term, entries });
}

/** A bound proposal as Raft's proposal. Its `logTerm`, which is 0 in Raft's own, still names the term. */
export function asProposal(bound: Message): Message {
  return { ...bound, type: MessageType.prop };
}

export function repeatMessage(envelope: Envelope, term: number, requestId: bigint, repeat: Repeat): Message {
  const { index, revision, fields, refusal } = repeat;
  const { code, message } = refusal === undefined ? { code: 0, message: "" } : plainStatusOf(refusal);
  const codec = { size: sizeRepeat, encode: encodeRepeat };
  const isUnapplied = refusal === refusedEarlier.refusal;
  const context = messageBytes(codec, { requestId, index, revision, fields, code, message, isUnapplied });
  return createMessage({ type: repeatType, ...envelope, logTerm: term, context });
}

/** Returns undefined for a message that cannot be read. */
export function repeatIn({ context = emptyBytes }: Message): { requestId: bigint; repeat: Repeat } | undefined {
  try {
    const { requestId, index, revision, fields, code, message, isUnapplied } = decodeRepeat(context.slice());
    if (isUnapplied) return { requestId, repeat: { ...refusedEarlier, index } };
    return { requestId, repeat: { index, revision, fields, refusal: code === 0 ? undefined : { code, message } } };
  } catch (error) {
    if (isDecodeError(error)) return undefined;
    throw error;
  }
}
