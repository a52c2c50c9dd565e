/** Removes the backups of one history that no recent revision needs. Other histories are never touched. */

import type { CancelSignal } from "@etcd-ts/client";
import { isLater } from "./backup-file.js";
import { filesOf, type History } from "./catalogue.js";
import type { Repository } from "./repository.js";

/**
 * Every revision of the last `keptMs` stays restorable: files go only when an intact full backup had followed them by
 * then. Returns how many full backups were removed.
 */
export async function removeExpired(
  repository: Repository,
  history: History,
  keptMs: number,
  signal?: CancelSignal,
): Promise<number> {
  const horizon = Date.now() - keptMs;
  for (const [i, { full }] of [...history.chains.entries()].reverse()) {
    if (full.takenAt.getTime() >= horizon) continue;
    const kept = new Set(history.chains.slice(i).flatMap(filesOf));
    const expired = history.files.filter((file) => !kept.has(file) && !isLater(file, full));
    if (expired.length === 0) return 0;
    if ((await repository.damageOf(full, signal)) !== undefined) continue;
    // Newest first, so that an interruption leaves chains without gaps.
    for (const file of expired.reverse()) await repository.remove(file, signal);
    return i;
  }
  return 0;
}
