/** A member keeps the scratch files of its backups on its own disk, which they must not fill. */

import { statfsSync } from "node:fs";
import { BackupError } from "./error.js";

/** More than a commit of the member needs. */
const reserveBytes = 16 << 20;
const checkIntervalBytes = 1 << 20;

/** What may still be written to the disk of `path`; Infinity where the file system does not report that. */
export function roomBytes(path: string): number {
  try {
    const { blocks, bavail, bsize } = statfsSync(path);
    return blocks > 0 ? bavail * bsize - reserveBytes : Number.POSITIVE_INFINITY;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** Returns a function that takes the size of the growing file at `path`, and throws once there is no room for more. */
export function roomCheck(path: string): (sizeBytes: number) => void {
  let checkedBytes = 0;
  return (sizeBytes) => {
    if (sizeBytes - checkedBytes < checkIntervalBytes) return;
    checkedBytes = sizeBytes;
    if (roomBytes(path) >= checkIntervalBytes) return;
    throw new BackupError(`no space left for ${path}: a backup leaves ${reserveBytes} bytes free on its disk`);
  };
}
