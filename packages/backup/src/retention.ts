/** Removes the backups of one history that no recent revision needs. Other histories are never touched. */

import { rm } from "node:fs/promises";
import type { CancelSignal } from "@etcd-ts/client";
import { isLater } from "./backup-file.js";
import { filesOf, type History } from "./catalogue.js";
import { openChecked } from "./checksum.js";
import { isUnreadable } from "./error.js";

/**
 * Every revision of the last `keptMs` stays restorable: files go only when an intact full backup had followed them by
 * then. Returns how many full backups were removed.
 */
export async function removeExpired(history: History, keptMs: number, signal?: CancelSignal): Promise<number> {
  const horizon = Date.now() - keptMs;
  for (const [i, { full }] of [...history.chains.entries()].reverse()) {
    if (full.takenAt.getTime() >= horizon) continue;
    const kept = new Set(history.chains.slice(i).flatMap(filesOf));
    const expired = history.files.filter((file) => !kept.has(file) && !isLater(file, full));
    if (expired.length === 0) return 0;
    if (!(await isIntact(full.path, signal))) continue;
    // Newest first, so that an interruption leaves chains without gaps.
    for (const { path } of expired.reverse()) await rm(path, { force: true });
    return i;
  }
  return 0;
}

async function isIntact(path: string, signal: CancelSignal | undefined): Promise<boolean> {
  try {
    await (await openChecked(path, signal)).close();
    return true;
  } catch (error) {
    if (isUnreadable(error)) return false;
    throw error;
  }
}
