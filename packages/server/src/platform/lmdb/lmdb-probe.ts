/** Looks for what makes LMDB crash a process: a page that the disk cannot read, or that is not valid. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { checkReadableLmdb, dataFile } from "./lmdb-files.js";

/**
 * Reads every page in use, of whatever tables the file has, without mapping it. Rejects with `DatabaseFileError` or
 * `DiskError`. A missing file is left to the checks of an ordinary start.
 */
export async function probeLmdb(directory: string): Promise<void> {
  if (!existsSync(join(directory, dataFile))) return;
  await checkReadableLmdb(directory, { isThorough: true, readsValues: true });
}
