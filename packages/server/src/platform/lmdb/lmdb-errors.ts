/** The failures of LMDB as `DiskError`s. */

import { diskRoomAt } from "@etcd-ts/backup/disk-room";
import { DiskError } from "../../env.js";
import { CommitRefusedError } from "../../storage/backend/commit-refused-error.js";
import { SpaceShortage } from "./lmdb-commit.js";

/** LMDB names system errors by their text or number only. */
export function databaseError(operation: string, directory: string, error: unknown): DiskError {
  if (error instanceof SpaceShortage) return new CommitRefusedError(directory, error);
  const message = error instanceof Error ? error.message : String(error);
  const code = systemErrors.find(([text]) => message.includes(text))?.[1] ?? message;
  // LMDB reports a write that a full disk has cut short as an I/O error.
  const isCutShort = code === "EIO" && operation === "commit" && isFullForOthers(directory);
  return new DiskError(operation, directory, isCutShort ? "ENOSPC" : code, error);
}

function isFullForOthers(directory: string): boolean {
  const room = diskRoomAt(directory);
  return room !== undefined && room.freeBytes === room.rootOnlyBytes;
}

const systemErrors = [
  // What a read meets once a write or sync of LMDB's has failed, of which nothing may be known here yet.
  ["MDB_PANIC", "EIO"],
  ["No space left on device", "ENOSPC"],
  ["Input/output error", "EIO"],
  ["Permission denied", "EACCES"],
  ["Read-only file system", "EROFS"],
  ["Disk quota exceeded", "EDQUOT"],
] as const;
