/** The lock of a data directory, and the write buffer in front of its database. */

import { limits } from "@etcd-ts/api";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Database } from "../database.js";
import type { DiskLock, Env } from "../env.js";
import type { Live } from "../member/member-parts.js";
import { measuredDatabase } from "../metrics/measured.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { BufferedBackend } from "../storage/backend/buffered-backend.js";
import { LiveDatabase } from "../storage/backend/live-database.js";

const ownerOnly = 0o700;

export interface BackendPorts {
  readonly metrics: MemberMetrics;
  /** A commit failed: the member cannot go on. */
  failed(error: Error): void;
  /** See `MemoryPlan`. */
  readonly commitBytes?: number | undefined;
}

/** What serves an open database: the write buffer in front of it. */
export function liveDatabase(
  env: Env,
  config: MemberConfig,
  opened: Database,
  { metrics, failed, commitBytes }: BackendPorts,
): Live {
  const database = new LiveDatabase(opened);
  const backend = new BufferedBackend({
    clock: env.clock,
    digest: env.digest,
    database: measuredDatabase(database, metrics),
    commitIntervalMs: config.backendBatchIntervalMs || limits.backendBatchIntervalMs,
    commitOperations: config.backendBatchLimit || limits.backendBatchLimit,
    ...(commitBytes === undefined ? {} : { commitBytes }),
    onFailure: failed,
  });
  return { backend, database };
}

/** Makes the directories and takes the lock that keeps other processes out of them. */
export async function claimDirectory(
  env: Pick<Env, "disk" | "logger">,
  dataDir: string,
  memberDirectory: string,
): Promise<DiskLock> {
  const { disk, logger } = env;
  const existed = await disk.exists(dataDir);
  await disk.makeDirectory(memberDirectory);
  const mode = await disk.mode(dataDir);
  if (existed && mode !== ownerOnly) {
    const found = mode.toString(8).padStart(4, "0");
    logger.log("warn", "directory exists, but the permission of it is loose", {
      dir: dataDir,
      found,
      recommended: "0700",
    });
  }
  const lock = await disk.lock(`${memberDirectory}/LOCK`);
  if (lock === undefined) throw new BootstrapError(`data directory ${dataDir} is in use by another process`);
  return lock;
}
