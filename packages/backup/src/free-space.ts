/** A member keeps the scratch files of its backups on its own disk, which they must not fill. */

import { dirname } from "node:path";
import { type DiskRoom, diskRoomAt, diskRoomOf, mayUseReserve } from "./disk-room.js";
import { BackupError } from "./error.js";
import { copyFile, stat, statDevice, statfs } from "./files.js";

/** The reserve is more than a commit of the member needs. */
const reserveBytes = 16 << 20;
const checkIntervalBytes = 1 << 20;

/**
 * Returns what may still be written to the disk of `path`, or Infinity where the file system does not report that. It blocks
 * the event loop, so it is only for the scratch directory.
 */
export function roomBytes(path: string): number {
  return roomOf(diskRoomAt(path));
}

function roomOf(room: DiskRoom | undefined): number {
  return room === undefined ? Number.POSITIVE_INFINITY : room.freeBytes - reserveBytes;
}

/** Returns a function that takes the size of the growing file at `path`, and rejects once there is no room for more. */
export function roomCheck(path: string): (sizeBytes: number) => Promise<void> {
  let checkedBytes = 0;
  return async (sizeBytes) => {
    if (sizeBytes - checkedBytes < checkIntervalBytes) return;
    checkedBytes = sizeBytes;
    await requireRoom(path, checkIntervalBytes);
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
    await checkRoom(sizeBytes);
    yield piece;
  }
}

export async function copyIfRoom(from: string, to: string): Promise<void> {
  await requireRoom(to, (await stat(from)).size);
  await copyFile(from, to);
}

async function requireRoom(path: string, sizeBytes: number): Promise<void> {
  const room = await Promise.all([statfs(dirname(path)), statDevice(dirname(path))]).then(
    ([stats, { dev }]) => diskRoomOf(stats, mayUseReserve(dev)),
    () => undefined,
  );
  if (roomOf(room) >= sizeBytes) return;
  throw new BackupError(
    `no space left for ${path}: a backup leaves at least ${reserveBytes} bytes of its disk free for other programs`,
  );
}
