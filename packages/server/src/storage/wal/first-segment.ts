/**
 * Puts the first segment into a log's directory. Only names inside the directory change, because the directory itself may
 * be a mount point or a symbolic link, or have a parent that cannot be written.
 */

import { type Disk, DiskError } from "../../env.js";
import { WalError } from "./errors.js";
import { listSegments } from "./log-reader.js";
import { joinPath } from "./names.js";

/** Rejects with `WalError` if the path has a symbolic link that leads nowhere. */
export async function makeLogDirectory(disk: Disk, directory: string): Promise<void> {
  await disk.makeDirectory(directory).catch((error: unknown) => {
    if (!(error instanceof DiskError && error.code === "EEXIST")) throw error;
    const reason =
      "the path of the log has a symbolic link to a missing directory; mount its device, or create that directory";
    throw new WalError("missing", reason, directory);
  });
}

/** The segment gets its name when it is durable, so a crash leaves either a whole log or none. */
export async function writeFirstSegment(
  disk: Disk,
  directory: string,
  name: string,
  bytes: readonly Uint8Array[],
): Promise<void> {
  await refuseUsed(disk, directory);
  await makeLogDirectory(disk, directory);
  const building = joinPath(directory, "0.tmp");
  const lock = await disk.lock(building);
  if (lock === undefined) throw new WalError("locked", "another process is creating a log", directory);
  try {
    // Another process may have finished before the lock was taken.
    await refuseUsed(disk, directory);
    const file = await disk.open(building, "write");
    try {
      await file.truncate(0);
      await file.writeAndSync(0, bytes);
    } finally {
      await file.close();
    }
    await disk.rename(building, joinPath(directory, name));
  } finally {
    await lock.release();
  }
  await disk.syncDirectory(directory);
}

async function refuseUsed(disk: Disk, directory: string): Promise<void> {
  if ((await listSegments(disk, directory)).length > 0)
    throw new WalError("exists", "there is a log already", directory);
}
