/**
 * The files of an LMDB directory, examined before lmdb-js opens them: it crashes the process on any failure to open.
 */

import { accessSync, constants, statSync } from "node:fs";
import { join } from "node:path";
import { DiskError } from "../env.js";
import { DatabaseFileError } from "../storage/backend/database-file-error.js";
import { findLmdbDamage } from "./lmdb-file-check.js";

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
  await checkStructure(path, { isThorough });
  return sizeBytes;
}

/** As `checkLmdbFiles`, for a database that must exist and is only read. */
export async function checkReadableLmdb(directory: string, options: { readonly isThorough: boolean }): Promise<void> {
  const path = join(directory, dataFile);
  await checkStructure(path, options).catch((error: unknown) => {
    throw error instanceof DiskError && error.code === "ENOENT" ? new DatabaseFileError(path, "is missing") : error;
  });
}

async function checkStructure(path: string, { isThorough }: { readonly isThorough: boolean }): Promise<void> {
  const damage = await findLmdbDamage(path, { isThorough }).catch((error: unknown) => {
    throw diskError("read", path, error);
  });
  if (damage !== undefined) throw new DatabaseFileError(path, `is damaged: ${damage}`);
}

/** Undefined when there is no such file. It is not opened: closing it would drop this process's locks on it. */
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
