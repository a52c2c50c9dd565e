/** The key index for a process that reads all rows before it serves any. */

import { RestoringIndex } from "@etcd-ts/store";
import type { Env } from "../env.js";

/** A simulated process does not know its limits. */
type LimitedProcess = Env["process"] & { memoryLimits?(): { readonly totalBytes: number } };

/** The keys are held twice until they are sorted. The caches, which have a similar share, are still empty then. */
const memoryShare = 1 / 16;

/** Sorting its keys blocks the event loop, for about half a second for each million. */
export function bulkIndex(
  { process }: { readonly process: LimitedProcess },
  memoryLimitBytes?: number,
): RestoringIndex {
  const totalBytes = memoryLimitBytes || (process.memoryLimits?.().totalBytes ?? Number.POSITIVE_INFINITY);
  return RestoringIndex.sortingLast(Math.floor(totalBytes * memoryShare));
}
