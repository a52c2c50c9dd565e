/**
 * Decides whether a member continues a history. Everything here is pure; compare.ts and continuous/takeover.ts gather the facts.
 *
 * A cluster keeps its id when it starts again empty or from an older snapshot, and a copy has the id of its original. Ids and
 * positions can therefore rule a history out, but never confirm it. Only two things confirm it: the member has the history's data,
 * or the member's own process wrote the history's last file.
 */

import { limits } from "@etcd-ts/api";
import type { FileHeader, Position } from "@etcd-ts/api/backuppb";
import { confirms, contradicts, type Finding, silent } from "./proof-check.js";
import type { MemberJournal } from "./source-member.js";
import { type Verdict, verdict } from "./verdict.js";

/** A member that is `behind` has an earlier state of the history. A `related` one shares its past, but maybe not its end. */
export type Lineage = Verdict<"continues" | "behind" | "differs" | "related" | "unknown">;

export interface LineageFacts {
  readonly byPosition: Finding;
  /** The member has no quorum, and its keys are those of an earlier revision of the history. */
  readonly isBehind: boolean;
  readonly byData: Finding;
  /** What the writer can compare of the history's end. With other recipients, that is only the revisions of some keys. */
  readonly comparable: "data" | "revisions" | "nothing";
  /** The term or the journal shows a restart, or the operator has given `--new-history`. */
  readonly mayBeRestored: boolean;
}

const silentReasons: Readonly<Record<LineageFacts["comparable"], string>> = {
  data: "no key of the last backup is left to recognize its history by",
  revisions: "the last backup has other recipients, so its digests cannot be compared",
  nothing: "the last backup cannot be read, and has no digests to recognize its history by",
};
const onlyOlderKeys =
  "the end of the last backup is compacted and only older keys are left, as they would be after a restore";

export function judgeLineage({ byPosition, isBehind, byData, comparable, mayBeRestored }: LineageFacts): Lineage {
  if (isBehind) return verdict("behind", "the last backup was taken from a member that is further on");
  if (byPosition.kind === "contradicts") return verdict("differs", byPosition.reason);
  if (byPosition.kind === "confirms") return verdict("continues", "the member wrote the last file");
  if (byData.kind === "contradicts") return verdict("differs", byData.reason);
  if (byData.kind === "confirms") return verdict("continues", "the member has the data of the last file");
  if (byData.kind === "silent") return verdict("unknown", silentReasons[comparable]);
  if (comparable === "revisions") return verdict("related", silentReasons.revisions);
  if (mayBeRestored) return verdict("related", onlyOlderKeys);
  // Most backups from a timer follow a compaction. Without this row, each of them would begin a history.
  return verdict("continues", "older keys are unchanged, and a restore would have needed a restart");
}

export interface MemberFacts {
  /** An index of 0 is not known. */
  readonly position: Position;
  /** It is undefined for Go etcd. */
  readonly journal: Pick<MemberJournal, "id" | "earlierIds" | "memberId" | "openedIndex"> | undefined;
}

/** The last file of a history. */
export interface EndFacts {
  /** A term or an index of 0 is not known. */
  readonly position: Position;
  /** It is undefined when it cannot be read. */
  readonly header: Pick<FileHeader, "memberId" | "journalId"> | undefined;
}

/** Compares the positions alone, without reading the data. */
export function checkPositions({ position, journal }: MemberFacts, { position: end, header }: EndFacts): Finding {
  if (position.revision < end.revision) return contradicts("the cluster's revisions have gone back");
  const entries = position.index - end.index;
  // Each revision takes at least one Raft entry.
  const isReset = entries < position.revision - end.revision || entries >= limits.indexJumpMin;
  if (end.index > 0 && position.index > 0 && isReset) {
    return contradicts("the Raft log has been reset");
  }
  if (position.term !== 0 && position.term < end.term) return contradicts("the Raft term has gone back");
  if (journal === undefined || header?.journalId === 0n) return silent;
  // A journal's id is random for each process. A process never goes back in its log, and neither does an orderly restart.
  if ([journal.id, ...(journal.earlierIds ?? [])].some((id) => id === header?.journalId)) return confirms;
  const hasLostData = journal.memberId === header?.memberId && journal.openedIndex < end.index;
  return hasLostData ? contradicts("the member has started with less data than its last backup has") : silent;
}

/** Whether the cluster may have been restarted since the history's last file. */
export function mayHaveRestarted({ position, journal }: MemberFacts, { position: end, header }: EndFacts): boolean {
  if (end.term === 0 || position.term !== end.term) return true;
  return journal !== undefined && journal.memberId === header?.memberId && journal.id !== header.journalId;
}

/** Whether one cluster can have gone from one position to the other. Each revision takes an entry. */
export function canFollow(earlier: Position, later: Position): boolean {
  const revisions = later.revision - earlier.revision;
  return revisions >= 0 && later.index - earlier.index >= revisions;
}

/** Whether the history has never had a key. Every cluster began like that, so such a history fits them all. */
export function isEmpty({ position }: EndFacts): boolean {
  return position.revision <= 1;
}
