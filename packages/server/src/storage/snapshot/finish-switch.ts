/** What boot does about a database that was received before a crash; received-snapshots.ts says why that is enough. */

import type { Env } from "../../env.js";
import { type ReceivedDatabase, receivedDatabase, switchDatabase } from "../backend/directory.js";
import { findLatestMark } from "../wal/log-reader.js";
import { Wal } from "../wal/wal.js";

/**
 * A crash may have come after Raft accepted a received database and before the switch to it. The WAL's last snapshot
 * record is then that database's.
 */
export async function finishSwitch(
  env: Pick<Env, "disk" | "digest" | "logger">,
  memberDirectory: string,
  walDirectory: string,
): Promise<void> {
  const received = await unfinishedSwitch(env, memberDirectory, walDirectory);
  if (received === undefined) return;
  await switchDatabase(env.disk, memberDirectory, received.directory);
  const fields = { "snapshot-index": received.index };
  env.logger.log("info", "switched to the database of a snapshot that was received", fields);
}

/** The database that `finishSwitch` would switch to. It only reads. */
export async function unfinishedSwitch(
  { disk, digest }: Pick<Env, "disk" | "digest">,
  memberDirectory: string,
  walDirectory: string,
): Promise<ReceivedDatabase | undefined> {
  const received = await receivedDatabase(disk, memberDirectory);
  if (received === undefined || !(await Wal.exists(disk, walDirectory))) return undefined;
  // RECEIVED is out of date if its database is gone.
  if (!(await disk.exists(received.directory))) return undefined;
  const mark = await findLatestMark(disk, digest, walDirectory);
  return mark.index === received.index ? received : undefined;
}
