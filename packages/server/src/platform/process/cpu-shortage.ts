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
  #times = threadTimes();
  #isShort = false;
  #runningShare = 1;

  /** Judges the time since the last measurement. Always false where the kernel does not report the waits. */
  isShort(): boolean {
    this.#measure();
    return this.#isShort;
  }

  /** Of the time in which the thread had work, the share in which it ran. It is 1 where that is not reported. */
  runningShare(): number {
    this.#measure();
    return this.#runningShare;
  }

  #measure(): void {
    const nowMs = performance.now();
    const intervalMs = nowMs - this.#measuredAtMs;
    if (intervalMs < intervalMsMin) return;
    const times = threadTimes();
    const [ranMs, waitedMs] = [times.ranMs - this.#times.ranMs, times.waitedMs - this.#times.waitedMs];
    this.#isShort = waitedMs > waitedShareMax * intervalMs;
    this.#runningShare = waitedMs > 0 ? ranMs / (ranMs + waitedMs) : 1;
    this.#measuredAtMs = nowMs;
    this.#times = times;
  }
}

/** The one judge of whether this thread's members are short of CPU time. */
export const cpuShortage: CpuShortage = new CpuShortage();

/** The thread's times on a core and on a run queue, or NaN. Source: Linux Documentation/scheduler/sched-stats.rst. */
function threadTimes(): { readonly ranMs: number; readonly waitedMs: number } {
  try {
    const [ranNs, waitedNs] = fs.readFileSync("/proc/thread-self/schedstat", "latin1").split(" ");
    return { ranMs: Number(ranNs) / 1e6, waitedMs: Number(waitedNs) / 1e6 };
  } catch {
    return { ranMs: Number.NaN, waitedMs: Number.NaN };
  }
}
