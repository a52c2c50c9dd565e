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
  /** Set where the database has a disk of its own. */
  readonly commitBytesMax?: number;
}

type Settings = Pick<
  MemberConfig,
  "backupUrl" | "dataDir" | "maxRequestBytes" | "maxWalBytes" | "maxWals" | "quotaBackendBytes" | "walDir"
>;

interface Volume {
  readonly path: string;
  readonly bytes: number;
  readonly device: number | undefined;
}

const diskShare = 1 / 4;
/** Three are reserved for writing (wal/purge.ts), and `--max-wals` keeps five by default. */
const segmentCount = 8;
const defaultMaxWals = 5;
const walBytesMin = 8_000_000;
/** What commits and readers of the whole database leave free. */
const reserveBytes = 16 << 20;
/** The write that exceeds the quota is stored, and both a segment and the writes in flight may exceed their limits by one. */
const reservedRequests = 4;
/**
 * Values that do not compress take more than the quota counts. Rounding blocks up to whole pages adds a fifth. That grows by
 * half again, because up to a third of a leaf may be deleted rows (storage/blocks/tree-writer.ts).
 */
const fileBytesPerByte = 1.8;

/** The result is empty where the flags decide. Logs a warning when the disk can be full before the quota is reached. */
export function fitWalToDisk({ disk, logger }: Pick<Env, "disk" | "logger">, config: Settings, path: string): WalSize {
  const wal = volumeAt(disk, path);
  const data = config.walDir === undefined ? wal : volumeAt(disk, config.dataDir);
  const isShared = wal !== undefined && wal.device === data?.device;
  const quotaBytes = Math.max(config.quotaBackendBytes, 0);
  const size = wal === undefined ? {} : sizeOn(wal.bytes, config);
  if (wal !== undefined) {
    const walBytes = size.walBytesMax ?? walBytesLimit(config);
    if (size.walBytesMax !== undefined) logger.log("info", "limited the WAL to fit its disk", fieldsOf(wal, walBytes));
    warnIfSmall(logger, config, wal, { walBytes, quotaBytes: isShared ? quotaBytes : 0 });
  }
  if (data === undefined || isShared) return size;
  warnIfSmall(logger, config, data, { walBytes: 0, quotaBytes });
  return { ...size, commitBytesMax: Math.floor((data.bytes * diskShare) / segmentCount) };
}

function fieldsOf({ path, bytes }: Volume, walBytes: number): Record<string, number | string> {
  return { path, "disk-bytes": bytes, "max-wal-bytes": Number.isFinite(walBytes) ? walBytes : "unlimited" };
}

function warnIfSmall(
  logger: Env["logger"],
  config: Settings,
  volume: Volume,
  { walBytes, quotaBytes }: { readonly walBytes: number; readonly quotaBytes: number },
): void {
  const fields = fieldsOf(volume, walBytes);
  const spareBytes = Math.max(reserveBytes, reservedRequests * config.maxRequestBytes);
  const neededBytes =
    (Number.isFinite(walBytes) ? walBytes : 0) + Math.ceil(quotaBytes * fileBytesPerByte) + spareBytes;
  if (neededBytes > volume.bytes) {
    logger.log("warn", "the disk is too small: it can fill up, which stops the member, before the NOSPACE alarm", {
      ...fields,
      "needed-bytes": neededBytes,
      advice: "use a larger disk, or lower --quota-backend-bytes or --max-wal-bytes",
    });
  } else if (config.backupUrl && neededBytes + quotaBytes > volume.bytes) {
    logger.log("warn", "the disk is too small for --backup-url: a full backup needs room for a snapshot", {
      ...fields,
      "needed-bytes": neededBytes + quotaBytes,
      advice: "use a larger disk, or lower --quota-backend-bytes",
    });
  }
}

/** A commit needs free space of its own size while the WAL still holds its entries, so it is no larger than a segment. */
export function fitCommit(
  commitBytes: number,
  { segmentSizeBytes = commitBytes, commitBytesMax = commitBytes }: WalSize,
): number {
  return Math.min(commitBytes, segmentSizeBytes, commitBytesMax);
}

/** At a first start the directory and some of its parents do not exist yet. */
function volumeAt(disk: Env["disk"], path: string, ancestor: string = path): Volume | undefined {
  const bytes = disk.totalBytes?.(ancestor || ".");
  if (bytes !== undefined) return { path, bytes, device: disk.device?.(ancestor || ".") };
  const parent = ancestor.replace(/[^/]+\/*$/, "");
  return parent === ancestor ? undefined : volumeAt(disk, path, parent);
}

function sizeOn(diskBytes: number, config: Settings): WalSize {
  const isChosen = Boolean(config.maxWalBytes) || config.maxWals === 0 || config.maxWals > defaultMaxWals;
  const walBytesMax = Math.max(Math.floor(diskBytes * diskShare), walBytesMin);
  if (isChosen || walBytesMax >= walBytesLimit(config)) return {};
  const segmentSizeBytes = Math.min(Math.floor(walBytesMax / segmentCount), defaultSegmentSizeBytes);
  return { walBytesMax, segmentSizeBytes };
}
