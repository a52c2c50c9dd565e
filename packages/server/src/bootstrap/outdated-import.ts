/**
 * Chooses between our database and Go etcd's where a directory has both. Usually ours was just imported, and is the live one.
 * But Go etcd may have run there since, or a copy of its directory may have been laid over ours. The log then continues Go's
 * database. Ours names the same log, and would pass every check although its last entries are no longer the log's.
 */

import { bytesFromLatin1, equalBytes } from "@etcd-ts/api";
import { ImageFile, ImageFormatError } from "@etcd-ts/bbolt";
import { readUint64 } from "@etcd-ts/store/rows";
import { BootstrapError } from "../config/bootstrap-error.js";
import { type Disk, DiskError, type Env } from "../env.js";
import { currentDatabase } from "../storage/backend/directory.js";
import { replaceOrRestore, withAdvice, withoutAdvice } from "../storage/recovery-advice.js";
import { hasGoDatabase } from "../storage/snapshot/import-go-database.js";
import { openImage } from "../storage/snapshot/import-image.js";
import { findLatestMark } from "../storage/wal/log-reader.js";
import { Wal } from "../storage/wal/wal.js";
import { inspectDatabase } from "./other-databases.js";

/**
 * The note beside `member`, which is written after Go's database was moved away. A Go member logs the names of unknown files
 * in its data directory, so the name itself must carry the advice.
 */
export function notePath(memberDirectory: string): string {
  return memberDirectory.replace(/[^/]*$/, "RUN_etcdutl_convert_BEFORE_GO_ETCD");
}

/** Whether Go's database counts, although CURRENT names one of ours. It only reads. Without `walDirectory` the log is ignored. */
export async function isImportOutdated(
  env: Pick<Env, "digest" | "disk" | "openDatabase">,
  { memberDirectory, walDirectory }: { readonly memberDirectory: string; readonly walDirectory: string | undefined },
): Promise<boolean> {
  const { disk, digest } = env;
  if (!(await hasGoDatabase(disk, memberDirectory))) return false;
  const current = await currentDatabase(disk, memberDirectory);
  if (current === undefined) return false;
  const goIndex = await appliedIndexOf(disk, `${memberDirectory}/snap/db`);
  if (goIndex === 0) return false;
  const ours = await inspectDatabase(env, current, { isReadOnly: true });
  if (!(ours instanceof Error) && goIndex > ours.index) return true;
  const wasPutBack = await disk.exists(notePath(memberDirectory));
  if (!wasPutBack || walDirectory === undefined || !(await Wal.exists(disk, walDirectory))) return false;
  // Go etcd cannot have run on a database that the log has left behind.
  return goIndex >= (await findLatestMark(disk, digest, walDirectory)).index;
}

/** Our own database may be intact, so the cause must not count as a loss of data, for which `--join` takes a new id. */
export function refusalOfImport(memberDirectory: string, outdated: string, cause: Error): BootstrapError {
  const finding = `${memberDirectory}/snap/db is a database of Go etcd that cannot replace ${outdated}: ${withoutAdvice(cause.message)}`;
  const step = `if that file was copied there, move it elsewhere and start again. If Go etcd has run on it, then ${replaceOrRestore}`;
  return new BootstrapError(withAdvice(finding, step), { cause });
}

/** Resolves with 0 for a file that is damaged or has no index. */
async function appliedIndexOf(disk: Disk, path: string): Promise<number> {
  const file = await disk.open(path, "read").catch((error: unknown) => {
    // An embedding program's own `Disk` may not know `/.`, so this can be the directory that stands in the file's place.
    if (error instanceof DiskError && ["EISDIR", "ENOENT"].includes(error.code)) return undefined;
    throw error;
  });
  if (file === undefined) return 0;
  try {
    const image = new ImageFile(file, await file.size());
    for (const row of (await openImage(image)).rows("meta")) {
      if (row === undefined) await image.load();
      else if (equalBytes(row[0], bytesFromLatin1("consistent_index"))) return readUint64(row[1], 0);
    }
  } catch (error) {
    if (!(error instanceof ImageFormatError)) throw error;
  } finally {
    await file.close();
  }
  return 0;
}
