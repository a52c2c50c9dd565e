/**
 * Whether a member continues a history. Everything here is pure; compare.ts and continuous/takeover.ts gather the facts.
 *
 * A cluster keeps its id when it starts again empty or from an older snapshot, two clusters can have the same one, and nothing of
 * ours may be added to the replicated state. So ids and positions can only refute a history, and times are not used at all. What
 * confirms a history is data, or that its last file came from the member's running process or one that this has taken over from.
 * Data that only suggests the history is enough while nothing shows a restart, which every restore needs.
 */

import type { FileHeader, Position } from "@etcd-ts/api/backuppb";
import { combined, confirms, contradicts, type Finding, silent } from "./proof-check.js";
import type { MemberJournal } from "./source-member.js";

export type Lineage =
  | { readonly kind: "continues" }
  /** The member has an earlier state of the history: the last backup was taken from another one. */
  | { readonly kind: "behind" }
  | { readonly kind: "differs"; readonly reason: string }
  /**
   * Nothing contradicts the history, and nothing confirms it. A `related` member has older keys in common with it. One that
   * `resembles` it has the same revisions, but other recipients, so that no data can be compared.
   */
  | { readonly kind: "unknown" | "related" | "resembles"; readonly reason: string };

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
  // Each revision takes an entry.
  if (end.index > 0 && position.index > 0 && position.index - end.index < position.revision - end.revision) {
    return contradicts("the Raft log has been reset");
  }
  if (position.term !== 0 && position.term < end.term) return contradicts("the Raft term has gone back");
  if (journal === undefined || header?.journalId === 0n) return silent;
  // The id is drawn at random at each start, a process never goes back in its log, and an orderly stop hands on all of it.
  if ([journal.id, ...(journal.earlierIds ?? [])].some((id) => id === header?.journalId)) return confirms;
  const hasLostData = journal.memberId === header?.memberId && journal.openedIndex < end.index;
  return hasLostData ? contradicts("the member has started with less data than its last backup has") : silent;
}

/**
 * Whether the cluster may have been restarted, and so restored, since the history's last file. Most backups from a timer follow a
 * compaction, so they could not continue any history if that were always assumed.
 */
export function mayHaveRestarted({ position, journal }: MemberFacts, { position: end, header }: EndFacts): boolean {
  if (end.term === 0 || position.term !== end.term) return true;
  return journal !== undefined && journal.memberId === header?.memberId && journal.id !== header.journalId;
}

/** Whether one cluster can have gone from one position to the other. Each revision takes an entry. */
export function canFollow(earlier: Position, later: Position): boolean {
  const revisions = later.revision - earlier.revision;
  return revisions >= 0 && later.index - earlier.index >= revisions;
}

/** Older keys are enough to continue a history, unless the cluster may have been restored. */
export function unlessRestarted(lineage: Lineage, member: MemberFacts, end: EndFacts): Lineage {
  return lineage.kind === "related" && !mayHaveRestarted(member, end) ? { kind: "continues" } : lineage;
}

const onlyOlderKeys =
  "the end of the last backup is compacted and only older keys are left, as they would be after a restore";

/** `silentReason` says why there may be nothing to compare. */
export function lineageFrom(findings: readonly Finding[], silentReason: string): Lineage {
  const finding = combined(findings);
  if (finding.kind === "contradicts") return { kind: "differs", reason: finding.reason };
  if (finding.kind === "suggests") return { kind: "related", reason: onlyOlderKeys };
  return finding.kind === "confirms" ? { kind: "continues" } : { kind: "unknown", reason: silentReason };
}

export type Placement<Candidate> =
  | { readonly kind: "continues" | "behind"; readonly candidate: Candidate }
  /** `latest` is what stands against the history that was backed up last, if there is one. */
  | {
      readonly kind: "new";
      readonly latest: Extract<Lineage, { readonly reason: string }> | undefined;
      /** The first history that nothing contradicts. */
      readonly unproven?: { readonly candidate: Candidate; readonly isRelated: boolean } | undefined;
    };

/** The first of the histories that the member belongs to. The one that was backed up last comes first. */
export async function placeAmong<Candidate extends EndFacts>(
  candidates: readonly Candidate[],
  lineageOf: (candidate: Candidate) => Promise<Lineage>,
  supersedes: (successor: Candidate, earlier: Candidate) => boolean = () => false,
): Promise<Placement<Candidate>> {
  const refusals: Extract<Lineage, { readonly reason: string }>[] = [];
  let unproven: { readonly candidate: Candidate; readonly isRelated: boolean } | undefined;
  for (const candidate of candidates) {
    // Going back to a predecessor would make it look like another cluster that is still alive.
    if (unproven !== undefined && supersedes(unproven.candidate, candidate)) continue;
    // A history without keys fits every cluster, and must not take the place of a later one that may be the member's.
    if (isEmpty(candidate) && refusals.some(({ kind }) => kind !== "differs")) continue;
    const lineage = await lineageOf(candidate);
    if (lineage.kind === "continues" || lineage.kind === "behind") return { kind: lineage.kind, candidate };
    refusals.push(lineage);
    if (lineage.kind !== "differs") unproven ??= { candidate, isRelated: lineage.kind !== "unknown" };
  }
  return { kind: "new", latest: refusals[0], unproven };
}

/** Whether the history has never had a key. Every cluster began like that, so no compaction can remove the evidence. */
export function isEmpty({ position }: EndFacts): boolean {
  return position.revision <= 1;
}
