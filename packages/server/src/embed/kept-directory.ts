/** Tells the member's own data directory from one that an operator has put in its place, such as a restored one. */

import { type Disk, type DiskLock, isInPlace } from "../env.js";
import type { KeptDirectory } from "../maintenance/database-keeper.js";
import { currentDatabase } from "../storage/backend/directory.js";

export class ReplacedDirectoryError extends Error {
  override readonly name = "ReplacedDirectoryError";
}

/** It is asked only when the member's database has lost its file, so a database at that path is another one. */
export function keptDirectory(
  disk: Disk,
  dataDir: string,
  lock: DiskLock,
  fail: (error: Error) => void,
): KeptDirectory {
  const findWithoutLock = async (): ReturnType<KeptDirectory["find"]> => {
    const database = await currentDatabase(disk, `${dataDir}/member`);
    if (database === undefined) return "none";
    return (await disk.exists(`${database}/data.mdb`)) ? "other" : "own";
  };
  const reason = "the data directory was deleted, moved or replaced while the member was running";
  return {
    // A directory that cannot be read is not written to either.
    find: async () => (isInPlace(lock) ? "own" : findWithoutLock().catch(() => "other")),
    replaced: () => fail(new ReplacedDirectoryError(`${reason} (${dataDir})`)),
  };
}
