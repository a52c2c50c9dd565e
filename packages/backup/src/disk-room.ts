/** The free space of a file system, as this process can use it. Members, their backups and the tools all ask here. */

import { readFileSync, type StatsFs, statfsSync } from "node:fs";

export interface DiskRoom {
  readonly totalBytes: number;
  /** What this process can still write. */
  readonly freeBytes: number;
  /** The part of `freeBytes` that only root may use, and that `df` does not show. */
  readonly rootOnlyBytes: number;
}

/** Node 20 and 22 lack `frsize`, the unit of the counts. `bsize` is the preferred size of a transfer, and is usually the same. */
export type DiskStats = Pick<StatsFs, "bavail" | "bfree" | "blocks" | "bsize" | "type"> & { readonly frsize?: number };

/** ext2 to ext4, and overlayfs, which reports the figures of the file system below it. */
const typesWithRootReserve: ReadonlySet<number> = new Set([0xef53, 0x794c7630]);
/** ext4 keeps 2 % for its own records, up to this many blocks. It counts them as free, but gives them to nobody. */
const ownReserveBlocksMax = 4096;

/** Undefined where the file system does not report its space. */
export function diskRoomAt(path: string): DiskRoom | undefined {
  try {
    return diskRoomOf(statfsSync(path));
  } catch {
    return undefined;
  }
}

export function diskRoomOf(stats: DiskStats, isRoot: boolean = isRootOfHost()): DiskRoom | undefined {
  const { type, blocks, bfree, bavail } = stats;
  if (blocks <= 0) return undefined;
  const unit = stats.frsize || stats.bsize;
  const ownReserve = Math.min(Math.floor(blocks / 50), ownReserveBlocksMax);
  const rootOnly = isRoot && typesWithRootReserve.has(type) ? Math.max(0, bfree - ownReserve - bavail) : 0;
  return { totalBytes: blocks * unit, freeBytes: (bavail + rootOnly) * unit, rootOnlyBytes: rootOnly * unit };
}

let mapsRootToRoot: boolean | undefined;

/** In a rootless container, root is an ordinary user to the file system. */
function isRootOfHost(): boolean {
  if (process.platform !== "linux" || process.geteuid?.() !== 0) return false;
  try {
    mapsRootToRoot ??= /^\s*0\s+0\s/m.test(readFileSync("/proc/self/uid_map", "latin1"));
  } catch {
    // A kernel without user namespaces has no such file.
    mapsRootToRoot = true;
  }
  return mapsRootToRoot;
}
