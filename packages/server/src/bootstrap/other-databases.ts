/**
 * What becomes of the databases that CURRENT does not name. An interrupted defragmentation, import or snapshot transfer
 * leaves one behind, but so does an older copy of the directory that is laid over a newer one. They are looked at only
 * after the live database was found to match the log.
 */

import { bytesFromLatin1, compareBytes } from "@etcd-ts/api";
import { readUint64 } from "@etcd-ts/store/rows";
import { type DatabaseOptions, tableNames } from "../database.js";
import { type Disk, DiskError, type Env } from "../env.js";
import {
  listDatabases,
  receivedDatabase,
  receivedImagePath,
  removeLeftovers,
  setAside,
} from "../storage/backend/directory.js";
import { readOwner } from "../storage/backend/owner.js";
import { knownDataRecord } from "../storage/data-record.js";

/** Two meta pages and the list of tables, in the smallest pages. */
const emptyDatabaseBytes = 3 * 4096;

export interface LiveState {
  readonly memberDirectory: string;
  /** The directory that holds the live database. */
  readonly directory: string;
  /** Whether the live database had an owner before this start: then so has every copy that was made of it. */
  readonly hadOwner: boolean;
  /** The metadata record of the WAL. */
  readonly metadata: Uint8Array;
  readonly lastIndex: number;
}

/** Removes each other database that holds nothing beyond the live one and the log; sets the rest aside. */
export async function retireOtherDatabases(env: Omit<Env, "network">, live: LiveState): Promise<void> {
  const { disk, logger } = env;
  const { memberDirectory } = live;
  for (const name of await listDatabases(disk, memberDirectory)) {
    const path = `${memberDirectory}/${name}`;
    if (path === live.directory) continue;
    try {
      const { convertedFrom, state } = await knownDataRecord(disk, live.directory);
      if (name === convertedFrom && state !== "confirmed") continue;
      await retire(env, path, live);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      // The member does not need it, and the next start tries again.
      logger.log("warn", "failed to examine or remove a database that is not the live one", {
        path,
        error: error.message,
      });
    }
  }
  await removeLeftovers(disk, memberDirectory);
}

async function retire(env: Omit<Env, "network">, path: string, live: LiveState): Promise<void> {
  const reason = await reasonToKeep(env, path, live);
  if (reason === undefined) {
    await env.disk.remove(path);
    env.logger.log("info", "removed an obsolete database", { path });
  } else {
    const message = "kept a database that is not the live one; remove it if it is not needed";
    env.logger.log("warn", message, { path: await setAside(env.disk, path), reason });
  }
}

async function reasonToKeep(env: Omit<Env, "network">, path: string, live: LiveState): Promise<string | undefined> {
  const { disk } = env;
  // A snapshot that the log has not recorded: the leader sends it again.
  if ((await receivedDatabase(disk, live.memberDirectory))?.directory === path) return undefined;
  const { kept } = await knownDataRecord(disk, live.directory);
  if (kept.some(({ name }) => path === `${live.memberDirectory}/${name}`)) {
    return "a snapshot has replaced it, and no check has shown it to be wrong";
  }
  const found = await inspectDatabase(env, path);
  if (found instanceof DiskError) throw found;
  if (found instanceof Error) return (await mayHoldRows(disk, `${path}/data.mdb`)) ? findingOf(found) : undefined;
  // The applied index is among the last rows that a copy gets.
  if (found.index === 0) return undefined;
  const isOurs = found.owner === undefined ? !live.hadOwner : compareBytes(found.owner, live.metadata) === 0;
  if (!isOurs) return "it does not belong to this write-ahead log";
  if (found.index <= live.lastIndex || (await disk.exists(receivedImagePath(live.memberDirectory)))) return undefined;
  return `it has applied index ${found.index}, and the write-ahead log ends at index ${live.lastIndex}`;
}

/** The applied index and the owner of the database in `path`, or why it cannot be opened. */
export async function inspectDatabase(
  env: Pick<Env, "openDatabase">,
  path: string,
  options: DatabaseOptions = {},
): Promise<{ readonly index: number; readonly owner: Uint8Array | undefined } | Error> {
  try {
    const database = await env.openDatabase(path, { ...options, mustExist: true });
    try {
      const stored = database.get(tableNames.indexOf("meta"), bytesFromLatin1("consistent_index"));
      return { index: stored === undefined ? 0 : readUint64(stored, 0), owner: readOwner(database) };
    } finally {
      await database.close();
    }
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}

/** Resolves with false for what a crash leaves of a file that was being created or removed. */
async function mayHoldRows(disk: Disk, path: string): Promise<boolean> {
  if (!(await disk.exists(path))) return false;
  const file = await disk.open(path, "read");
  try {
    return (await file.size()) > emptyDatabaseBytes;
  } finally {
    await file.close();
  }
}

/** Without the advice, which is about a live database. */
function findingOf(error: Error): string {
  return "finding" in error ? String(error.finding) : error.message;
}
