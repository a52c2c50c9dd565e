/**
 * What a member may do with its data in each of their states. docs/internals/repair.md gives the reasons.
 *
 * - `unconfirmed`: nothing is known against the data, but no check has passed for them since the start or the last copy.
 * - `confirmed`: a check has passed (maintenance/hash-vote.ts), or the data are a copy of confirmed data.
 * - `damaged`: a row has failed its checksum, the database cannot be opened, or the majority has other data.
 */

import type { DataRecord, DataState } from "../storage/data-record.js";

export type DataAction =
  | "serve"
  | "lead"
  /** Give a hash or a digest to a corruption check. */
  | "vote"
  /** Send a Raft snapshot, or a copy to a member whose database is lost or has failed a checksum. */
  | "sendCopy"
  /** Send a copy to a member whose data are intact, but outvoted. */
  | "replaceOutvoted"
  /** Give a snapshot to a client or to a backup. */
  | "backUp";

const permitted: Readonly<Record<DataState, readonly DataAction[]>> = {
  confirmed: ["serve", "lead", "vote", "sendCopy", "backUp", "replaceOutvoted"],
  unconfirmed: ["serve", "lead", "vote", "sendCopy", "backUp"],
  damaged: [],
};

/**
 * What is left while a CORRUPT alarm names the member. The alarm is another member's opinion, so the hashes must stay
 * comparable, and a cluster whose members are all named needs a leader to disarm it.
 */
const permittedUnderAlarm: readonly DataAction[] = ["lead", "vote"];

export function permits(state: DataState, action: DataAction, { isAlarmed }: { readonly isAlarmed: boolean }): boolean {
  return permitted[state].includes(action) && (!isAlarmed || permittedUnderAlarm.includes(action));
}

/** What a member tells its peers about its data, with each hash and each copy. Go etcd and earlier releases tell nothing. */
export interface Standing extends Pick<DataRecord, "state" | "sharesVoteWith"> {
  /** It has set aside a disputed database, which is a version of the data that cannot vote. */
  readonly keepsOtherVersion: boolean;
}

/** The member that a snapshot or a copy comes from. */
export interface CopySource {
  readonly id: bigint;
  readonly standing: Standing | undefined;
}
