/**
 * The files of an LMDB directory, examined before lmdb-js opens them: it crashes the process on any failure to open.
 */

import { accessSync, constants, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { DiskError } from "../../env.js";
import { DatabaseFileError } from "../../storage/backend/database-file-error.js";
import { type FileCheckOptions, findLmdbDamage } from "./lmdb-file-check.js";

export const dataFile = "data.mdb";
const lockFile = "lock.mdb";

/**
 * The size of the data file; 0 when a new database is to be created. Rejects with `DatabaseFileError` or `DiskError`.
 */
export async function checkLmdbFiles(
  directory: string,
  { mustExist, isThorough }: { readonly mustExist: boolean; readonly isThorough: boolean },
): Promise<number> {
  const path = join(directory, dataFile);
  const sizeBytes = writableFileSize(path);
  if (sizeBytes === undefined && mustExist) throw new DatabaseFileError(path, "is missing");
  if (writableFileSize(join(directory, lockFile)) === undefined && sizeBytes !== undefined) checkWritable(directory);
  if (sizeBytes === undefined) return 0;
  await checkStructure(path, { isThorough, readsValues: true });
  removeIfUnreadable(join(directory, lockFile));
  return sizeBytes;
}

/** As `checkLmdbFiles`, for a database that must exist and is only read. */
export async function checkReadableLmdb(directory: string, options: FileCheckOptions): Promise<void> {
  const path = join(directory, dataFile);
  await checkStructure(path, options).catch((error: unknown) => {
    throw error instanceof DiskError && error.code === "ENOENT" ? new DatabaseFileError(path, "is missing") : error;
  });
}

async function checkStructure(path: string, options: FileCheckOptions): Promise<void> {
  const damage = await findLmdbDamage(path, options).catch((error: unknown) => {
    if (isIoError(error)) return "the disk cannot read a part of it (input/output error)";
    throw diskError("read", path, error);
  });
  if (damage !== undefined) throw new DatabaseFileError(path, `is damaged: ${damage}`);
}

/**
 * LMDB maps its lock file too. The file holds nothing that outlasts a process, and LMDB creates it again. No other
 * process uses it, because the caller holds the data directory's lock.
 */
function removeIfUnreadable(lockPath: string): void {
  try {
    readFileSync(lockPath);
  } catch (error) {
    if (isIoError(error)) rmSync(lockPath);
  }
}

function isIoError(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === "EIO";
}

/** Undefined when there is no such file. */
function writableFileSize(path: string): number | undefined {
  let stats: ReturnType<typeof statSync>;
  try {
    stats = statSync(path, { throwIfNoEntry: false });
  } catch (error) {
    throw diskError("open", path, error);
  }
  if (stats === undefined) return undefined;
  if (stats.isDirectory()) throw new DiskError("open", path, "EISDIR");
  checkWritable(path);
  return Number(stats.size);
}

function checkWritable(path: string): void {
  try {
    accessSync(path, constants.R_OK | constants.W_OK);
  } catch (error) {
    throw diskError("open", path, error);
  }
}

function diskError(operation: string, path: string, error: unknown): DiskError {
  return new DiskError(operation, path, (error as NodeJS.ErrnoException).code ?? String(error), error);
}
