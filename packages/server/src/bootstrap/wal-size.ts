/**
 * Fits the WAL to a small disk. With etcd's sizes it takes several hundred megabytes, however small the quota is, and a
 * member stops when its WAL cannot be written.
 */

import type { MemberConfig } from "../config/member-config.js";
import { walBytesLimit } from "../consensus/log-keeper.js";
import type { Env } from "../env.js";
import { defaultSegmentSizeBytes } from "../storage/wal/wal.js";

export interface WalSize {
  readonly walBytesMax?: number;
  readonly segmentSizeBytes?: number;
}

type Settings = Pick<MemberConfig, "backupUrl" | "maxWalBytes" | "maxWals" | "quotaBackendBytes" | "walDir">;

const diskShare = 1 / 4;
/** Three are reserved for writing (wal/purge.ts), and `--max-wals` keeps five by default. */
const segmentCount = 8;
const defaultMaxWals = 5;
const walBytesMin = 8_000_000;
/** What commits and readers of the whole database leave free. */
const reserveBytes = 16 << 20;

/** The result is empty where the flags decide. Logs a warning when the disk can be full before the quota is reached. */
export function fitWalToDisk({ disk, logger }: Pick<Env, "disk" | "logger">, config: Settings, path: string): WalSize {
  const diskBytes = diskBytesAt(disk, path);
  if (diskBytes === undefined) return {};
  const size = sizeOn(diskBytes, config);
  const walBytes = size.walBytesMax ?? walBytesLimit(config);
  const fields = { path, "disk-bytes": diskBytes, "max-wal-bytes": Number.isFinite(walBytes) ? walBytes : "unlimited" };
  if (size.walBytesMax !== undefined) logger.log("info", "limited the WAL to fit its disk", fields);
  const quotaBytes = config.walDir === undefined ? Math.max(config.quotaBackendBytes, 0) : 0;
  const neededBytes = (Number.isFinite(walBytes) ? walBytes : 0) + quotaBytes + reserveBytes;
  if (neededBytes > diskBytes) {
    logger.log("warn", "the disk is too small: it can fill up, which stops the member, before the NOSPACE alarm", {
      ...fields,
      "needed-bytes": neededBytes,
      advice: "use a larger disk, or lower --quota-backend-bytes or --max-wal-bytes",
    });
  } else if (config.backupUrl && neededBytes + quotaBytes > diskBytes) {
    logger.log("warn", "the disk is too small for --backup-url: a full backup needs room for a snapshot", {
      ...fields,
      "needed-bytes": neededBytes + quotaBytes,
      advice: "use a larger disk, or lower --quota-backend-bytes",
    });
  }
  return size;
}

/** A commit needs free space of its own size while the WAL still holds its entries, so it is no larger than a segment. */
export function fitCommit(commitBytes: number, { segmentSizeBytes = commitBytes }: WalSize): number {
  return Math.min(commitBytes, segmentSizeBytes);
}

/** At a first start the directory and some of its parents do not exist yet. */
function diskBytesAt(disk: Env["disk"], path: string): number | undefined {
  const parent = path.replace(/[^/]+\/*$/, "");
  return disk.totalBytes?.(path || ".") ?? (parent === path ? undefined : diskBytesAt(disk, parent));
}

function sizeOn(diskBytes: number, config: Settings): WalSize {
  const isChosen = Boolean(config.maxWalBytes) || config.maxWals === 0 || config.maxWals > defaultMaxWals;
  const walBytesMax = Math.max(Math.floor(diskBytes * diskShare), walBytesMin);
  if (isChosen || walBytesMax >= walBytesLimit(config)) return {};
  const segmentSizeBytes = Math.min(Math.floor(walBytesMax / segmentCount), defaultSegmentSizeBytes);
  return { walBytesMax, segmentSizeBytes };
}
