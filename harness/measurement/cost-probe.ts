/**
 * Loaded into a member by `--import`. At each SIGUSR2 it writes a `CostSample` to standard error, as a line of JSON.
 * At a SIGWINCH it collects garbage first, which needs `--expose-gc`.
 */

import { writeSync } from "node:fs";
import { createRequire } from "node:module";
import { GCProfiler } from "node:v8";
import { isMainThread } from "node:worker_threads";

export interface CostSample {
  /** Heap and buffers that the main thread has allocated since the last sample. Absent if a collection has hidden some. */
  readonly allocatedBytes?: number;
  /** The files that the main thread has loaded. */
  readonly files: readonly string[];
}

function usedBytes(): number {
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

if (isMainThread) {
  let last: { readonly profiler: GCProfiler; readonly bytes: number } | undefined;
  const sample = (): void => {
    const bytes = usedBytes();
    const allocated = last?.profiler.stop().statistics.length === 0 ? { allocatedBytes: bytes - last.bytes } : {};
    const costSample: CostSample = { ...allocated, files: Object.keys(createRequire(import.meta.url).cache) };
    writeSync(2, `${JSON.stringify({ costSample })}\n`);
    const profiler = new GCProfiler();
    profiler.start();
    last = { profiler, bytes: usedBytes() };
  };
  process.on("SIGUSR2", sample);
  process.on("SIGWINCH", () => {
    // The first collection may only finish one that had begun.
    for (let i = 0; i < 2; i++) globalThis.gc?.();
    sample();
  });
}
