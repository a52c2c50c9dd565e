/**
 * A restore keeps the ids of a cluster whose flags are the same. So a member tells its peers which restore its data come
 * from, and members with different ones exchange nothing. Go etcd and earlier releases send no such header, which fits any.
 */

import type { RestoreRecord } from "@etcd-ts/store";
import type { Member } from "../member/member.js";
import { foundingTerm } from "../storage/founding-term.js";

export const restoreHeader = "x-etcd-ts-restore";

/** The id of data that no restore of this release lies behind. */
const none = "none";

/**
 * Undefined while the member has nothing that could conflict: it has just joined, has lost its database, or was restored by
 * another tool and has had no leader. `beganEmpty` means that its log has the founding of an empty cluster.
 */
export function restoreIdOf(member: Member, { beganEmpty }: { readonly beganEmpty: boolean }): string | undefined {
  const record = member.membership.lastRestore;
  // Another tool's restore keeps the record of the snapshot's cluster, and begins the terms again.
  if (record !== undefined && member.appliedTerm >= record.term)
    return [record.timeMs, record.index, record.term, record.revision, record.state].join(" ");
  if (member.quarantine.isWithoutDatabase) return undefined;
  return beganEmpty || member.appliedTerm > foundingTerm ? none : undefined;
}

export function restoreHeaders(id: string | undefined): Readonly<Record<string, string>> {
  return id === undefined ? {} : { [restoreHeader]: id };
}

export function parseRestoreId(id: string | undefined): RestoreRecord | undefined {
  const words = id?.split(" ") ?? [];
  const [timeMs, index, term, revision] = words.map(Number);
  const record = { timeMs, index, term, revision, state: words[4] };
  return isRestoreRecord(record) ? record : undefined;
}

export function isRestoreRecord(
  value: Readonly<Partial<Record<keyof RestoreRecord, unknown>>>,
): value is RestoreRecord {
  const { timeMs, index, term, revision, state } = value;
  const isCount = (each: unknown): boolean => typeof each === "number" && Number.isSafeInteger(each) && each >= 0;
  return [timeMs, index, term, revision].every(isCount) && typeof state === "string" && /^[0-9a-f]{1,64}$/.test(state);
}

/** How a peer's restore relates to this member's. Undefined if they fit. */
export function restoreConflict(own: string | undefined, theirs: string | undefined): "earlier" | "later" | undefined {
  if (own === undefined || theirs === undefined || own === theirs) return undefined;
  const timeOf = (id: string): number => parseRestoreId(id)?.timeMs ?? -1;
  return timeOf(theirs) > timeOf(own) ? "later" : "earlier";
}
