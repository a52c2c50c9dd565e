/**
 * A data directory of Go etcd, taken over at the first start: its database is read into one of ours, its log stays what
 * it is, since ours has the same format.
 *
 * If Go's member stopped between noting in its log that a snapshot of the leader is the state and putting it in place,
 * the snapshot's file is the database.
 *
 * Source: etcd server/etcdserver/api/snap/db.go, server/storage/backend.go RecoverSnapshotBackend.
 */

import { ImageFile, ImageFormatError } from "@etcd-ts/bbolt";
import { BootstrapError } from "../../config/bootstrap-error.js";
import type { Database } from "../../database.js";
import type { Disk, Env } from "../../env.js";
import { replaceOrRestore, withAdvice } from "../recovery-advice.js";
import { findLatestMark, listSegments } from "../wal/log-reader.js";
import { Wal } from "../wal/wal.js";
import { importImage } from "./import-image.js";

export interface GoDirectory {
  readonly memberDirectory: string;
  /** Undefined when the log is to be ignored. */
  readonly walDirectory: string | undefined;
  /** Empty; gets the rows. */
  readonly database: Database;
}

/**
 * Does nothing where Go etcd has left no database. Returns what the database was made of, for messages. Rejects with
 * `ImageFormatError`, `BootstrapError` or `DiskError`.
 */
export async function importGoDatabase(env: Omit<Env, "network">, directory: GoDirectory): Promise<string> {
  const { memberDirectory, walDirectory, database } = directory;
  const { disk, logger } = env;
  const snap = `${memberDirectory}/snap`;
  if (!(await hasGoDatabase(disk, memberDirectory))) {
    return `the missing database of ${memberDirectory} (CURRENT and lmdb-*, or snap/db)`;
  }
  let path = `${snap}/db`;
  let markedIndex = 0;
  if (walDirectory !== undefined && (await Wal.exists(disk, walDirectory))) {
    await checkUnused(env, walDirectory);
    markedIndex = (await findLatestMark(disk, env.digest, walDirectory)).index;
    const received = `${snap}/${markedIndex.toString(16).padStart(16, "0")}.snap.db`;
    if (await disk.exists(received)) path = received;
  }
  logger.log("info", "importing a database of Go etcd", { path });
  const index = await importFile(env, path, database);
  if (index < markedIndex) {
    const finding = `${path} stands at index ${index}, the write-ahead log begins after index ${markedIndex}`;
    const advice = `after a restore, check that it has written its log to ${walDirectory} (--wal-dir); ${replaceOrRestore}`;
    throw new BootstrapError(withAdvice(finding, advice));
  }
  logger.log("info", "imported a database of Go etcd; member/snap is not used any more", { path, index });
  return `database file ${path}`;
}

/** Once a member of ours has served, a directory stands in the place of the file. */
export async function hasGoDatabase(disk: Disk, memberDirectory: string): Promise<boolean> {
  const path = `${memberDirectory}/snap/db`;
  return (await disk.exists(path)) && !(await disk.exists(`${path}/.`));
}

/** Go etcd locks the segments that it writes to. Rejects with `BootstrapError` when it runs. */
export async function checkUnused({ disk }: Pick<Env, "disk">, walDirectory: string): Promise<void> {
  const last = (await listSegments(disk, walDirectory)).at(-1);
  if (last === undefined) return;
  const lock = await disk.lock(`${walDirectory}/${last.name}`, { isShared: true });
  if (lock === undefined) throw new BootstrapError(`${walDirectory} is in use by another process`);
  await lock.release();
}

/** Returns the index the database stands at. */
async function importFile(env: Omit<Env, "network">, path: string, database: Database): Promise<number> {
  const file = await env.disk.open(path, "read");
  try {
    const image = new ImageFile(file, await file.size());
    const { index } = await importImage({ clock: env.clock, digest: env.digest, image, database });
    database.refresh();
    return index;
  } catch (error) {
    if (!(error instanceof ImageFormatError)) throw error;
    throw new ImageFormatError(withAdvice(`database file ${path} is damaged: ${error.message}`), { cause: error });
  } finally {
    await file.close();
  }
}
