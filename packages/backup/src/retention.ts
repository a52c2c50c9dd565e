/** Removes the backups of one history that no recent revision needs. Other histories are never touched. */

import type { CancelSignal } from "@etcd-ts/client";
import { type BackupFile, isLater, nameOf } from "./backup-file.js";
import { filesOf, type History } from "./catalogue.js";
import { openChecked } from "./checksum.js";
import { EncryptedFileError, isUnreadable } from "./error.js";
import type { ObjectStore } from "./object-store.js";

/**
 * Every revision of the last `keptMs` stays restorable: files go only when an intact full backup had followed them by
 * then. Returns how many full backups were removed.
 */
export async function removeExpired(
  store: ObjectStore,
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
    if (!(await isIntact(full, signal))) continue;
    // Newest first, so that an interruption leaves chains without gaps.
    for (const file of expired.reverse()) await store.remove(nameOf(file), signal);
    return i;
  }
  return 0;
}

/** Without the key, an encrypted file can only be trusted: it was verified before it was encrypted. */
async function isIntact(file: BackupFile, signal: CancelSignal | undefined): Promise<boolean> {
  try {
    if (file.content === undefined) await (await openChecked(file, signal)).close();
    // Decoding verifies the checksum of gzip, and needs no disk space.
    else for await (const _ of file.content.stream(signal));
    return true;
  } catch (error) {
    if (isUnreadable(error)) return error instanceof EncryptedFileError;
    throw error;
  }
}
