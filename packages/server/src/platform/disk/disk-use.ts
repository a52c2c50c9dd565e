/** How full the file system of a directory is. */

import { statfsSync, statSync } from "node:fs";
import { diskRoomOf, mayUseReserve } from "@etcd-ts/backup/disk-room";

export interface DiskUse {
  readonly device: number;
  /** Each is undefined where the file system does not count it. Blocks that are reserved for root count as used. */
  readonly bytes: { readonly used: number; readonly limit: number } | undefined;
  readonly inodes: DiskUse["bytes"];
  /** So many of the bytes that count as used can still be written, because this process runs as root. */
  readonly rootOnlyBytes: number;
}

/** Undefined if the directory cannot be examined. */
export function diskUseAt(directory: string): DiskUse | undefined {
  try {
    const [stats, device] = [statfsSync(directory), statSync(directory).dev];
    const { totalBytes = 0, freeBytes = 0, rootOnlyBytes = 0 } = diskRoomOf(stats, mayUseReserve(device)) ?? {};
    const bytes = useOf({ limit: totalBytes, free: freeBytes - rootOnlyBytes });
    const inodes = useOf({ limit: stats.files, free: stats.ffree });
    return { device, bytes, inodes, rootOnlyBytes };
  } catch {
    return undefined;
  }
}

/** Btrfs reports 0 inodes, and some network file systems report more free ones than they have. */
export function useOf({ limit, free }: { readonly limit: number; readonly free: number }): DiskUse["bytes"] {
  return limit > 0 && free >= 0 && free <= limit ? { used: limit - free, limit } : undefined;
}
