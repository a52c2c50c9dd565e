/** Writes to an open file succeed after it was deleted, moved, replaced or truncated, and no restart finds them. */

import fs from "node:fs";
import type { FileState } from "../../env.js";

/** See `DiskLock.state`. One `stat` of a name that the kernel has cached, which takes microseconds. */
export function placeCheck(fd: number, path: string): (maxAgeMs: number, keptBytes?: number) => FileState {
  const identity = ({ dev, ino }: fs.BigIntStats): string => `${dev}:${ino}`;
  const atPath = (): fs.BigIntStats | "missing" | undefined => {
    try {
      return fs.statSync(path, { bigint: true });
    } catch (error) {
      // Other failures say nothing about the file.
      const { code } = error as NodeJS.ErrnoException;
      return code === "ENOENT" || code === "ENOTDIR" ? "missing" : undefined;
    }
  };
  const first = atPath();
  const opened = typeof first === "object" ? identity(first) : undefined;
  let greatestBytes = 0;
  let checkedAtMs = Number.NEGATIVE_INFINITY;
  return (maxAgeMs, keptBytes = Number.POSITIVE_INFINITY) => {
    const nowMs = performance.now();
    if (nowMs - checkedAtMs < maxAgeMs) return "in place";
    const found = atPath();
    if (found === "missing") return "removed";
    if (found !== undefined) {
      // Some file systems renumber their files, and overlays may report a path and a descriptor differently.
      if (identity(found) !== opened && identity(found) !== identity(fs.fstatSync(fd, { bigint: true })))
        return "removed";
      if (found.size < Math.min(greatestBytes, keptBytes)) return "truncated";
      greatestBytes = Math.max(greatestBytes, Number(found.size));
    }
    checkedAtMs = nowMs;
    return "in place";
  };
}
