/** The free space of a file system, as this process can use it. Members, their backups and the tools all ask here. */

import { readFileSync, type StatsFs, statfsSync, statSync } from "node:fs";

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
    return diskRoomOf(statfsSync(path), mayUseReserve(statSync(path).dev));
  } catch {
    return undefined;
  }
}

export function diskRoomOf(stats: DiskStats, usesReserve: boolean): DiskRoom | undefined {
  const { type, blocks, bfree, bavail } = stats;
  if (blocks <= 0) return undefined;
  const unit = stats.frsize || stats.bsize;
  const ownReserve = Math.min(Math.floor(blocks / 50), ownReserveBlocksMax);
  const rootOnly = usesReserve && typesWithRootReserve.has(type) ? Math.max(0, bfree - ownReserve - bavail) : 0;
  return { totalBytes: blocks * unit, freeBytes: (bavail + rootOnly) * unit, rootOnlyBytes: rootOnly * unit };
}

const verdicts = new Map<number, boolean>();

/** Whether this process may write to the reserved blocks of the file system with this device number. */
export function mayUseReserve(device: number): boolean {
  if (process.platform !== "linux" || process.geteuid?.() !== 0) return false;
  const verdict =
    verdicts.get(device) ??
    rootMayUseReserve(device, { uidMap: ownFile("uid_map"), status: ownFile("status"), mounts: ownFile("mountinfo") });
  verdicts.set(device, verdict);
  return verdict;
}

const capSysResource = 1n << 24n;

/** Takes the files of `/proc/self`. Source: Linux fs/ext4/balloc.c ext4_has_free_clusters, proc_pid_mountinfo(5). */
export function rootMayUseReserve(
  device: number,
  { uidMap, status, mounts }: Readonly<Record<"uidMap" | "status" | "mounts", string>>,
): boolean {
  // In a rootless container, root is an ordinary user to the file system.
  if (uidMap !== "" && !/^\s*0\s+0\s/m.test(uidMap)) return false;
  if (BigInt(`0x${/^CapEff:\s*([\da-f]+)/m.exec(status)?.[1] ?? 0}`) & capSysResource) return true;
  const number = `${(device >> 8) & 0xfff}:${(device & 0xff) | ((device >>> 12) & 0xfff00)}`;
  const mount = mounts.split("\n").find((line) => line.split(" ")[2] === number);
  return !/[ ,]resuid=[1-9]/.test(mount ?? "");
}

/** Empty if the kernel has no such file. */
function ownFile(name: string): string {
  try {
    return readFileSync(`/proc/self/${name}`, "latin1");
  } catch {
    return "";
  }
}
