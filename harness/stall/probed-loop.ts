/** Loads loop-probe.ts into a Node process, and reads what it has recorded. */

import { existsSync, readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import type { LoopLog, LoopTick } from "./loop-probe.js";

/** The probe writes once a second. */
const probeMs = 1500;

/** Milliseconds since the epoch. */
export interface Interval {
  readonly from: number;
  readonly to: number;
}

/** The argument of Node's `--import` that makes a process record its event loop in `file`. */
export function probeModule(file: string): string {
  return new URL(`./loop-probe.js?file=${encodeURIComponent(file)}`, import.meta.url).href;
}

export function wallMs(): number {
  return performance.timeOrigin + performance.now();
}

/** Waits for the probe to write, and returns the ticks of the interval, the longest stall last. Empty without a probe. */
export async function readLoopLog(file: string, { from, to }: Interval): Promise<LoopLog> {
  await delay(probeMs);
  // The last line is empty or unfinished.
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
  const logs = lines.map((line) => JSON.parse(line) as LoopLog);
  const ticks = logs.flatMap((log) => log.ticks).filter(({ at, late }) => at >= from && at - late <= to);
  return { ticks: ticks.sort((a, b) => stallMs(a) - stallMs(b)), pauses: logs.flatMap(({ pauses }) => pauses) };
}

/** How late the event loop was, less the time that it waited for a core. */
export function stallMs({ late, waiting }: LoopTick): number {
  return late - Math.min(late, waiting);
}

/** The four longest stalls, each as: late = on a core + waiting for one (collecting garbage). */
export function describeLongest({ ticks, pauses }: LoopLog): string {
  const describe = ({ at, late, onCore, waiting }: LoopTick): string => {
    const collecting = pauses
      .filter((pause) => pause.at < at && pause.at + pause.took > at - late)
      .reduce((sum, pause) => sum + pause.took, 0);
    return `${late.toFixed(0)}=${onCore.toFixed(0)}+${waiting.toFixed(0)} (${collecting.toFixed(0)})`;
  };
  return ticks.slice(-4).reverse().map(describe).join(", ");
}
