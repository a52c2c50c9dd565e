/** Keeps a member out of its data directory while a tool reads it, without writing to the directory. */

import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Disk, DiskLock } from "../env.js";
import { listSegments } from "../storage/wal/log-reader.js";

type Directories = Pick<MemberConfig, "dataDir" | "walDir">;

/**
 * Resolves with undefined while a member, or a tool that writes, has the directory. A restored or copied directory may
 * have no LOCK file, but a member also locks the last segment of its log.
 */
export async function tryLockForReading(disk: Disk, { dataDir, walDir }: Directories): Promise<DiskLock | undefined> {
  const path = `${dataDir}/member/LOCK`;
  if (await disk.exists(path)) return disk.lock(path, { isShared: true });
  const directory = walDir ?? `${dataDir}/member/wal`;
  const last = (await listSegments(disk, directory)).at(-1);
  return last === undefined ? { release: async () => {} } : disk.lock(`${directory}/${last.name}`, { isShared: true });
}

/** Rejects with `BootstrapError` instead. */
export async function lockForReading(disk: Disk, directories: Directories): Promise<DiskLock> {
  const lock = await tryLockForReading(disk, directories);
  if (lock === undefined)
    throw new BootstrapError(`data directory ${directories.dataDir} is in use by another process`);
  return lock;
}
