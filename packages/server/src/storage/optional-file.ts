/** Reads the small files of a data directory that a member can do without. */

import { type Disk, DiskError } from "../env.js";

/** A file with a bad sector counts as a lost one: the result is undefined for both. */
export function readOptionalFile(disk: Disk, path: string): Promise<Uint8Array | undefined> {
  return disk.readFile(path).catch((error: unknown) => {
    if (error instanceof DiskError && error.code === "EIO") return undefined;
    throw error;
  });
}
