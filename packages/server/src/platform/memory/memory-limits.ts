import { getHeapStatistics } from "node:v8";
import type { MemoryLimits } from "../../maintenance/memory-quota.js";
import { memoryBytes } from "./host.js";

export function memoryLimits(): MemoryLimits {
  return { totalBytes: memoryBytes(), heapBytes: getHeapStatistics().heap_size_limit };
}
