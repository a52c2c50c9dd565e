/** `/console/revision-times.json`: when this member applied which revision, from the timestamps of its journal. */

import type { Timestamp } from "@etcd-ts/api/backuppb";

export interface RevisionTime {
  readonly revision: number;
  /** The time is taken from the member's clock. It is normally at most a second late. */
  readonly timeMs: number;
  /** The revision is older than the journal, and may have been applied at any time before. */
  readonly isUpperBound: boolean;
}

export interface JournalTimes {
  /** The timestamps are sorted oldest first. */
  readonly timestamps: readonly Timestamp[];
  readonly end: { readonly revision: number };
}

/** Revisions that the member has not applied are left out. */
export function revisionTimes(
  { timestamps, end }: JournalTimes,
  revisions: readonly number[],
  nowMs: number,
): readonly RevisionTime[] {
  return revisions
    .filter((revision) => revision <= end.revision)
    .map((revision) => {
      let [lo, hi] = [0, timestamps.length];
      while (lo < hi) {
        const middle = (lo + hi) >>> 1;
        if ((timestamps[middle]?.position?.revision ?? 0) < revision) lo = middle + 1;
        else hi = middle;
      }
      // The changes of the last second have no timestamp yet.
      return { revision, timeMs: timestamps[lo]?.timeMs ?? Math.ceil(nowMs), isUpperBound: lo === 0 };
    });
}
