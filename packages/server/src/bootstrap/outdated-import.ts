/**
 * A first start that fails after its import leaves Go's database in place, so that Go etcd can go on without a conversion.
 * The imported database then falls behind the log that both share, and a later start has to import again.
 */

import { latin1FromBytes } from "@etcd-ts/api";
import { ImageFile, ImageFormatError } from "@etcd-ts/bbolt";
import { readUint64 } from "@etcd-ts/store/internal/rows";
import type { Disk, Env } from "../env.js";
import { forgetCurrent } from "../storage/backend/directory.js";
import { checkpointDirectory } from "../storage/checkpoint/checkpoint-files.js";
import { eachRow } from "../storage/snapshot/image-status.js";
import { hasGoDatabase } from "../storage/snapshot/import-go-database.js";
import { openImage } from "../storage/snapshot/import-image.js";
import { findLatestMark } from "../storage/wal/log-reader.js";
import type { MemberDirectories } from "./find-database.js";

/**
 * Call this when our database is behind the log. Returns whether Go's is not, and is therefore imported next. Ours stays
 * until that import is complete.
 */
export async function forgetOutdatedImport(
  { disk, digest, logger }: Env,
  { memberDirectory, walDirectory }: MemberDirectories,
): Promise<boolean> {
  if (!(await hasGoDatabase(disk, memberDirectory))) return false;
  const path = `${memberDirectory}/snap/db`;
  if ((await appliedIndexOf(disk, path)) < (await findLatestMark(disk, digest, walDirectory)).index) return false;
  logger.log("info", "Go etcd has run since its database was imported", { path });
  await disk.remove(checkpointDirectory(memberDirectory));
  await forgetCurrent(disk, memberDirectory);
  return true;
}

/** Returns 0 for a damaged file. */
async function appliedIndexOf(disk: Disk, path: string): Promise<number> {
  const file = await disk.open(path, "read");
  try {
    const image = new ImageFile(file, await file.size());
    let index = 0;
    await eachRow(image, await openImage(image), "meta", (key, value) => {
      if (latin1FromBytes(key) === "consistent_index" && value.length === 8) index = readUint64(value, 0);
    });
    return index;
  } catch (error) {
    if (error instanceof ImageFormatError) return 0;
    throw error;
  } finally {
    await file.close();
  }
}
