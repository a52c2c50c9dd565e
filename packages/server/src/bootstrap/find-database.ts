/**
 * Finds the database of a data directory, or builds its first one. A database that should be there is never replaced by
 * an empty one, and nothing is deleted here but a first database that was never completed. One of data format 1 is
 * converted at once, even if the start is then refused; the old one stays beside it.
 */

import { ImageFormatError } from "@etcd-ts/bbolt";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { Database } from "../database.js";
import type { Disk, Env } from "../env.js";
import {
  beginFirstDatabase,
  currentDatabase,
  describeDatabases,
  finishFirstDatabase,
  listDatabases,
  removeUnfinished,
  requireCurrentFormat,
  setAside,
} from "../storage/backend/directory.js";
import { pointCurrent, withAdvice } from "../storage/recovery-advice.js";
import { openConverted } from "../storage/snapshot/format-conversion.js";
import { hasGoDatabase, importGoDatabase } from "../storage/snapshot/import-go-database.js";
import { refuseUnfinishedRestore } from "../storage/unfinished-restore.js";
import { Wal } from "../storage/wal/wal.js";
import { isImportOutdated, notePath, refusalOfImport } from "./outdated-import.js";

type DatabaseEnv = Omit<Env, "network">;

export interface MemberDirectories {
  readonly memberDirectory: string;
  readonly walDirectory: string;
}

export interface FoundDatabase {
  readonly database: Database;
  readonly directory: string;
  /** Names the file that the rows come from, for use in messages. */
  readonly description: string;
  /** Whether it was made from the database of Go etcd just now. */
  readonly isImported: boolean;
  /** The directory of an earlier import, which this one replaces. */
  readonly outdated?: string | undefined;
  /** The database matches the log: one that was built just now becomes the live one. */
  accept(): Promise<void>;
  /** The database is closed and will not be used: one that was built just now is removed. */
  abandon(): Promise<void>;
}

/** Rejects with `BootstrapError`, `DatabaseFileError` or `DiskError`. */
export async function findDatabase(env: DatabaseEnv, directories: MemberDirectories): Promise<FoundDatabase> {
  const { disk } = env;
  const { memberDirectory } = directories;
  const directory = await liveDirectory(disk, memberDirectory);
  if (directory === undefined) return buildFirstDatabase(env, directories);
  if (await isImportOutdated(env, directories)) return buildFirstDatabase(env, directories, directory);
  // A process that was killed may have renamed CURRENT without a sync.
  await disk.syncDirectory(memberDirectory);
  const live = await openConverted(env, memberDirectory, directory);
  const accept = (): Promise<void> => requireCurrentFormat(disk, memberDirectory);
  return { ...live, description: describeFile(live.directory), isImported: false, accept, abandon: async () => {} };
}

export function describeFile(directory: string): string {
  return `database file ${directory}/data.mdb`;
}

/**
 * The directory that CURRENT names; undefined when the data directory is new or Go etcd's. Rejects with `BootstrapError`
 * when CURRENT is lost or wrong and another database is there, which may be the live one or an incomplete copy, and when a
 * restore has not finished.
 */
export async function liveDirectory(disk: Disk, member: string): Promise<string | undefined> {
  await refuseUnfinishedRestore(disk, member);
  const current = await currentDatabase(disk, member);
  const names = await listDatabases(disk, member);
  if (names.length === 0 || names.some((name) => `${member}/${name}` === current)) return current;
  if (current === undefined && (await hasGoDatabase(disk, member))) return undefined;
  const state = current === undefined ? "is missing" : `names ${current}, which does not exist`;
  const finding = `${member}/CURRENT ${state}; ${describeDatabases(names)}`;
  throw new BootstrapError(withAdvice(finding, pointCurrent(member, names)));
}

/**
 * Builds an empty database, or imports Go etcd's. The log decides whether an empty one may replace a lost one. `outdated` is
 * the directory of an earlier import, which is kept, since it may have writes that Go's database lacks.
 */
async function buildFirstDatabase(
  env: DatabaseEnv,
  directories: MemberDirectories,
  outdated?: string,
): Promise<FoundDatabase> {
  const { disk } = env;
  const { memberDirectory, walDirectory } = directories;
  if ((await disk.exists(`${memberDirectory}/snap/db/.`)) && !(await Wal.exists(disk, walDirectory))) {
    const lost = `its database (CURRENT, lmdb-*) and its write-ahead log (${walDirectory}) are missing`;
    throw new BootstrapError(withAdvice(`a member has run in ${memberDirectory}, but ${lost}`));
  }
  await removeUnfinished(disk, memberDirectory);
  const directory = await beginFirstDatabase(disk, memberDirectory);
  const abandon = (): Promise<void> => removeUnfinished(disk, memberDirectory);
  const database = await env.openDatabase(directory);
  try {
    const description = await importGoDatabase(env, { ...directories, database });
    const isImported = await hasGoDatabase(disk, memberDirectory);
    const accept = async (): Promise<void> => {
      await finishFirstDatabase(disk, memberDirectory, directory);
      if (outdated !== undefined && (await disk.exists(outdated))) {
        const message = "kept the database of an earlier import; remove it if it is not needed";
        env.logger.log("warn", message, { path: await setAside(disk, outdated) });
      }
      if (isImported) await disk.remove(notePath(memberDirectory));
    };
    return { database, directory, description, isImported, outdated, accept, abandon };
  } catch (error) {
    await database.close();
    await abandon();
    if (outdated === undefined || !(error instanceof ImageFormatError)) throw error;
    throw refusalOfImport(memberDirectory, outdated, error);
  }
}
