/** A member keeps the scratch files of its backups on its own disk, which they must not fill. */

import { statfsSync } from "node:fs";
import { copyFile, stat } from "node:fs/promises";
import { dirname } from "node:path";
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
    requireRoom(path, checkIntervalBytes);
  };
}

/** Passes on the pieces that are written to `path`, and throws once there is no room for more. */
export async function* whileRoom(
  path: string,
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const checkRoom = roomCheck(path);
  let sizeBytes = 0;
  for await (const piece of pieces) {
    sizeBytes += piece.length;
    checkRoom(sizeBytes);
    yield piece;
  }
}

export async function copyIfRoom(from: string, to: string): Promise<void> {
  requireRoom(to, (await stat(from)).size);
  await copyFile(from, to);
}

function requireRoom(path: string, sizeBytes: number): void {
  if (roomBytes(dirname(path)) >= sizeBytes) return;
  throw new BackupError(`no space left for ${path}: a backup leaves ${reserveBytes} bytes free on its disk`);
}
