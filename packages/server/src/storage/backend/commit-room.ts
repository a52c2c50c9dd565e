/**
 * How much of the disk a commit may take for deletions. A deletion frees space only after it has taken some: the rest of
 * its block is written again, and the old pages can be used two commits later.
 */

/** A commit is refused if it might leave less. It covers the list of free pages, and what others write meanwhile. */
export const freeBytesMin: number = 4 << 20;

/** With less free space a compaction waits, since even the smallest commit would come close to being refused. */
export const compactionFreeBytesMin: number = freeBytesMin + (1 << 20);

/** Half of what is left beside `batchBytes` of rows, because the next commit cannot use the freed pages yet. */
export function roomForDeletions(freeBytes: number | undefined, batchBytes: number): number {
  if (freeBytes === undefined) return Number.POSITIVE_INFINITY;
  return Math.max(0, freeBytes - compactionFreeBytesMin - 2 * batchBytes) / 2;
}
