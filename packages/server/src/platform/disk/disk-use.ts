/** How full the file system of a directory is. */

import { statfsSync, statSync } from "node:fs";

export interface DiskUse {
  readonly device: number;
  /** Each is undefined where the file system does not count it. Blocks that are reserved for root count as used. */
  readonly bytes: { readonly used: number; readonly limit: number } | undefined;
  readonly inodes: DiskUse["bytes"];
}

/** Undefined if the directory cannot be examined. */
export function diskUseAt(directory: string): DiskUse | undefined {
  try {
    const { blocks, bavail, bsize, files, ffree } = statfsSync(directory);
    const bytes = useOf({ limit: blocks * bsize, free: bavail * bsize });
    return { device: statSync(directory).dev, bytes, inodes: useOf({ limit: files, free: ffree }) };
  } catch {
    return undefined;
  }
}

/** Btrfs reports 0 inodes, and some network file systems report more free ones than they have. */
export function useOf({ limit, free }: { readonly limit: number; readonly free: number }): DiskUse["bytes"] {
  return limit > 0 && free >= 0 && free <= limit ? { used: limit - free, limit } : undefined;
}
