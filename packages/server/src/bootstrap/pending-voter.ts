/**
 * Keeps a member from leading alone once its log has added a second voter.
 *
 * The commit index is saved later than the entries, so a member can start as the only voter with that addition still
 * uncommitted. It would elect itself and commit entries of a new term before it applies the addition. If its files are an
 * old copy, the cluster has other entries at those indexes, and Raft may take the two for the same.
 */

import { emptyBytes } from "@etcd-ts/api";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, type Entry, EntryType, type HardState } from "@etcd-ts/raft";

export interface AppliedVoters {
  readonly index: number;
  readonly voters: readonly bigint[];
}

/** An entry is committed as soon as the only voter has stored it. That holds up to and including the addition. */
export function commitPendingVoter(
  { hardState, entries }: { readonly hardState: HardState; readonly entries: readonly Entry[] },
  memberId: bigint,
  { index, voters }: AppliedVoters,
): HardState {
  if (voters.length !== 1 || voters[0] !== memberId) return hardState;
  const addition = entries.find((entry) => entry.index > index && addsVoter(entry));
  return { ...hardState, commit: Math.max(hardState.commit, addition?.index ?? 0) };
}

function addsVoter({ type, data = emptyBytes }: Entry): boolean {
  return type === EntryType.confChange && decodeConfChange(data).type === ConfChangeType.addNode;
}
