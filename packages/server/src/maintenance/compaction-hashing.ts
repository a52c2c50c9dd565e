/**
 * Decides which compactions compute etcd's hash for the members to compare. The hash reads all rows, so a large
 * database has it only for the first compaction of each hour. Hours are those of the wall clock, so that members choose
 * the same one.
 */

import type { Backend, MvccOptions } from "@etcd-ts/store";
import type { Clock } from "../env.js";

const hourMs = 3_600_000;
/** Up to both, a hash takes a few steps of a compaction. */
const smallRevisionsMax = 20_000;
const smallBytesMax = 8 << 20;

export function isQuickToHash(backend: Backend, revisionCount: number): boolean {
  return revisionCount <= smallRevisionsMax && backend.dataBytes() <= smallBytesMax;
}

export function compactionHashing(
  clock: Pick<Clock, "wallTime">,
  revisionCount: () => number,
): NonNullable<MvccOptions["hashesCompaction"]> {
  const currentHour = (): number => Math.floor(clock.wallTime() / hourMs);
  let hashedHour = currentHour();
  return ({ physical, backend }) => {
    if (isQuickToHash(backend, revisionCount())) return true;
    if (physical || currentHour() === hashedHour) return false;
    hashedHour = currentHour();
    return true;
  };
}
