import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import type { MemoryLimits } from "../maintenance/memory-quota.js";

/** Without a limit, `constrainedMemory` gives undefined, 0 or 2^64, depending on the versions of Node and of cgroups. */
export function memoryLimits(): MemoryLimits {
  const totalBytes = Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem());
  return {
    totalBytes,
    heapBytes: getHeapStatistics().heap_size_limit,
  };
}
