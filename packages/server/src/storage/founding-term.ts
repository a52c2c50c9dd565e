/**
 * Recognises a restore by its Raft term. Term 1 has no leader, since the first election begins term 2. Its only entries are
 * those that add the founders. A restore writes them too, in Go etcd as here, and then a snapshot record at the last one.
 * That record stands for all restored data, which no entry has. A new cluster has no such record.
 */

import { type Entry, EntryType } from "@etcd-ts/raft";

export const foundingTerm = 1;

interface Position {
  readonly index: number;
  readonly term: number;
}

/** Each founder writes these entries by itself, and so does a restore. */
export function isFoundingEntry({ term, type }: Pick<Entry, "term" | "type">): boolean {
  return term === foundingTerm && type === EntryType.confChange;
}

/** Whether a restore has written this snapshot record. */
export function isRestoreRecord({ term }: Position): boolean {
  return term === foundingTerm;
}

/**
 * Whether a database has applied founding entries, and none of a leader. Any key in it then comes from a restore. It is false
 * for a database of Go etcd before 3.5, which stores no term.
 */
export function hasAppliedOnlyFounding({ term }: Position): boolean {
  return term === foundingTerm;
}

/** Whether a log begins with a snapshot record although its member has seen no election. */
export function isRestoredWithoutElection(hardState: { readonly term: number }, record: Position): boolean {
  return hardState.term <= foundingTerm && record.index > 0;
}
