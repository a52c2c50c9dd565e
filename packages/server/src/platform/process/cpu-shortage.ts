/**
 * Tells whether the calling thread has lately had to wait for a core, because other threads or a CPU limit kept it from
 * running. A thread that is busy on a core of its own does not wait.
 */

import fs from "node:fs";
import { performance } from "node:perf_hooks";

/** Over a shorter time, one burst of another thread would decide. */
const intervalMsMin = 250;
const waitedShareMax = 0.2;

export class CpuShortage {
  #measuredAtMs = performance.now();
  #waitedMs = waitedMs();
  #isShort = false;

  /** Judges the time since the last measurement. Always false where the kernel does not report the waits. */
  isShort(): boolean {
    const nowMs = performance.now();
    const intervalMs = nowMs - this.#measuredAtMs;
    if (intervalMs < intervalMsMin) return this.#isShort;
    const waited = waitedMs();
    this.#isShort = waited - this.#waitedMs > waitedShareMax * intervalMs;
    this.#measuredAtMs = nowMs;
    this.#waitedMs = waited;
    return this.#isShort;
  }
}

/** The one judge of whether this thread's members are short of CPU time. */
export const cpuShortage: CpuShortage = new CpuShortage();

/** The thread's time on a run queue, or NaN. Source: Linux Documentation/scheduler/sched-stats.rst. */
function waitedMs(): number {
  try {
    return Number(fs.readFileSync("/proc/thread-self/schedstat", "latin1").split(" ")[1]) / 1e6;
  } catch {
    return Number.NaN;
  }
}
