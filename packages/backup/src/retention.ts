/** Decides which retention applies to a history, and which of its files it no longer needs. Everything here is pure. */

import { isLater, type NamedFile } from "./backup-file.js";
import { type Chain, filesOf, type History } from "./catalogue.js";

/** What a store records of a history's retention. */
export interface RetentionRecord {
  /** With 0, nothing is removed. */
  readonly keptMs?: number | undefined;
  /** Takes the place of `keptMs`. It records since when a command without a retention has been the history's only writer. */
  readonly soleWriter?: SoleWriter | undefined;
  /** Ids of histories that a timer wrote before this one and could not continue. It goes on expiring them. */
  readonly follows?: readonly string[] | undefined;
  /** The retention has removed the history's first files, so the store no longer shows where it began. */
  readonly hasExpiredFiles?: true | undefined;
}

export interface SoleWriter {
  readonly mark: string;
  readonly sinceMs: number;
  readonly sinceRevision: number;
  /** The earlier writer has left nothing that the default retention would have removed. */
  readonly fitsDefault?: boolean | undefined;
}

/** A member's schedule writes once an hour by default. */
const aloneMsMin = 2 * 3_600_000;

/** One writer's view of a history that it has just written to. */
export interface RetentionFacts {
  readonly keptMs: number;
  /** Nobody has chosen `keptMs`. */
  readonly isKeptMsDefault?: boolean | undefined;
  readonly record: RetentionRecord;
  /** The recorded retentions of the store's other histories. */
  readonly othersKeptMs: readonly number[];
  /** Another history of this cluster id has no retention, so a member of an earlier release may be writing it. */
  readonly hasUnrecordedSibling?: boolean | undefined;
  /** Whether the cluster's histories, as the writer found them, had nothing overdue under `keptMs`. See `hasOverdueFiles`. */
  readonly fitsDefault?: boolean | undefined;
  /** The cluster's histories as the writer found them and as it leaves them. `markBefore` is undefined if the writer has begun the history. */
  readonly markBefore: string | undefined;
  readonly markAfter: string;
  readonly nowMs: number;
  readonly revision: number;
}

/**
 * The record from now on, without `follows` and `hasExpiredFiles`.
 *
 * Earlier releases recorded nothing, so a history without a record may belong to a member that keeps more than the default. The
 * default is recorded once the cluster has changed for a whole retention period in which nobody else has backed it up.
 */
export function decideRetention(facts: RetentionFacts): RetentionRecord {
  const { keptMs, record, othersKeptMs, markBefore, markAfter: mark, nowMs, revision } = facts;
  if (facts.isKeptMsDefault !== true) return { keptMs };
  if (record.keptMs !== undefined) return { keptMs: record.keptMs };
  if (markBefore === undefined) {
    if (othersKeptMs.length > 0) return { keptMs: othersKeptMs.includes(0) ? 0 : Math.max(...othersKeptMs) };
    if (facts.hasUnrecordedSibling !== true) return { keptMs };
  }
  const { soleWriter } = record;
  if (soleWriter?.mark !== (markBefore ?? mark)) {
    return { soleWriter: { mark, sinceMs: nowMs, sinceRevision: revision, fitsDefault: facts.fitsDefault } };
  }
  const isEstablished = nowMs - soleWriter.sinceMs >= keptMs && revision > soleWriter.sinceRevision;
  return isEstablished ? { keptMs } : { soleWriter: { ...soleWriter, mark } };
}

/**
 * The retention that applies under a decided record; undefined when nothing may be removed. Where the files show no longer
 * retention than the default, a command need not wait a whole period to know that it is the timer that wrote them.
 */
export function retentionUnder(
  record: RetentionRecord,
  { keptMs, nowMs, revision }: Pick<RetentionFacts, "keptMs" | "nowMs" | "revision">,
): number | undefined {
  const { soleWriter } = record;
  if (soleWriter?.fitsDefault !== true) return record.keptMs;
  return nowMs - soleWriter.sinceMs >= aloneMsMin && revision > soleWriter.sinceRevision ? keptMs : undefined;
}

/** Whether the last writer of a history has kept files that a retention would have removed. */
export function hasOverdueFiles(history: History, keptMs: number): boolean {
  return expiriesOf(history, keptMs, history.newest.takenAt.getTime()).next().done !== true;
}

/** Full backups are taken daily, so a cluster that changes has no longer pause between its files. */
const pauseMsMax = 2 * 24 * 3_600_000;

/**
 * The time that the retention goes by. A clock that was set far ahead looks like a pause in the backups, so the longest pause that
 * has ended within the retention period, or still lasts, does not count.
 */
export function retentionTime(histories: readonly History[], keptMs: number, nowMs: number): number {
  const times = histories.flatMap(({ files }) => files.map(({ takenAt }) => +takenAt)).filter((ms) => ms < nowMs);
  const pauseMs = [...times.sort((left, right) => left - right), nowMs]
    .map((ms, i) => (ms >= nowMs - keptMs ? ms - (times[i - 1] ?? ms) : 0))
    .reduce((longest, ms) => Math.max(longest, ms));
  return pauseMs > pauseMsMax ? nowMs - pauseMs : nowMs;
}

/** Files that may be removed, provided that the full backup of `successor` is intact. */
export interface Expiry {
  readonly successor: Chain;
  /** The files are sorted newest first, so that an interruption leaves chains without gaps. */
  readonly files: readonly NamedFile[];
  readonly fullCount: number;
}

/**
 * The choices that leave every revision of the last `keptMs` restorable; the one that removes most comes first. A full backup
 * is no older than any file before it, whatever its name says, so a clock that was behind does not expire recent files.
 */
export function* expiriesOf({ chains, files }: History, keptMs: number, nowMs: number): Generator<Expiry> {
  if (keptMs === 0) return;
  const isRecent = ({ takenAt }: { readonly takenAt: Date }): boolean => takenAt.getTime() >= nowMs - keptMs;
  for (const [i, successor] of [...chains.entries()].reverse()) {
    if (isRecent(successor.full)) continue;
    const kept = new Set(chains.slice(i).flatMap(filesOf));
    const expired = files.filter((file) => !kept.has(file) && !isLater(file, successor.full));
    if (expired.length === 0) return;
    if (!expired.some(isRecent)) yield { successor, files: expired.reverse(), fullCount: i };
  }
}
