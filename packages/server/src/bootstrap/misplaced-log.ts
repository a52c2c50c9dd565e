/**
 * Recognises a restore that was not given the member's `--wal-dir`, and so has put its log into the data directory. A
 * database in Go's format does not name its log, and the old log may have the same ids, so no other check would keep the
 * old entries from being applied to the restored data.
 */

import { equalBytes } from "@etcd-ts/api";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { isRestoreRecord } from "../storage/founding-term.js";
import { withAdvice } from "../storage/recovery-advice.js";
import { WalError } from "../storage/wal/errors.js";
import { findLatestMark, listSegments, readLog } from "../storage/wal/log-reader.js";
import { loggedMetadata } from "./log-owner.js";

/**
 * Call this if `--wal-dir` has no log, or the database has applied no leader's entry. `owner` is the log that the
 * database names. A copy of the restored log in `--wal-dir` is accepted. Rejects with `BootstrapError`.
 */
export async function refuseMisplacedLog(
  env: Env,
  { dataDir, walDir }: MemberConfig,
  owner?: Uint8Array,
): Promise<void> {
  if (walDir === undefined) return;
  const restored = `${dataDir}/member/wal`;
  const hasServed = await env.disk.exists(`${dataDir}/member/snap/db/.`);
  if (hasServed || !(await isAsRestored(env, restored))) return;
  const metadata = await loggedMetadata(env, walDir);
  if (metadata !== undefined && (owner ? equalBytes(owner, metadata) : await isAsRestored(env, walDir))) return;
  throw new BootstrapError(
    withAdvice(
      `${dataDir} was restored without --wal-dir, so its write-ahead log is in ${restored} and not in ${walDir}`,
      `move any files in ${walDir} elsewhere, move those of ${restored} into it, and start the member. ` +
        `If you have already copied them there, move ${restored} elsewhere instead`,
    ),
  );
}

/** Whether the log ends with a restore's snapshot record. */
export async function isAsRestored({ disk, digest }: Env, directory: string): Promise<boolean> {
  const segments = await listSegments(disk, directory);
  if (segments.length !== 1) return false;
  try {
    const mark = await findLatestMark(disk, digest, directory);
    return isRestoreRecord(mark) && (await readLog(disk, digest, directory, segments, mark)).lastIndex === mark.index;
  } catch (error) {
    if (error instanceof WalError) return false;
    throw error;
  }
}
