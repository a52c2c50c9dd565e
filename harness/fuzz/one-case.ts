/**
 * One input for one decoder, and what is wrong with how it was dealt with. A case is a number: it gives the sample, the
 * damage and whatever else is drawn, so that it can be repeated by itself.
 */

import { readFileSync } from "node:fs";
import { getHeapStatistics } from "node:v8";
import { damage } from "./damage.js";
import { SeededRandom } from "./random-messages.js";
import type { FuzzTarget } from "./target.js";

/** CPU time that a case may take on a machine that does `referenceWork` in `referenceMs`. */
const stepMsMax = 50;
const referenceMs = 10;
const stepBytesMax = 50 * 1024 * 1024;
/** Measured again before it is believed: a compiler or a collection of garbage may have come in between. */
const repetitions = 4;
/** Some inputs are left as they are. */
const undamagedOneIn = 20;
/** Bytes before and behind an input in its buffer, which no decoder may take for its own. */
const margin = 5;

interface Cost {
  readonly ms: number;
  readonly bytes: number;
}

export function inputOf(target: FuzzTarget, random: SeededRandom): Uint8Array {
  const sample = target.sample(random);
  const input = random.chance(undamagedOneIn) ? sample : damage(random, sample, () => target.sample(random));
  const surrounded = new Uint8Array(input.length + 2 * margin).fill(0xff);
  surrounded.set(input, margin);
  return surrounded.subarray(margin, margin + input.length);
}

/** What is wrong; undefined when nothing is. */
export async function runCase(target: FuzzTarget, number: number): Promise<string | undefined> {
  try {
    let cost = await costOf(target, number, () => performance.now());
    for (let left = repetitions; left > 0; left--) {
      if (cost.ms <= stepMsMax && cost.bytes <= stepBytesMax) return undefined;
      cost = await costOf(target, number, processorMs);
    }
    const ms = cost.ms / Math.max(1, referenceWork() / referenceMs);
    if (ms > stepMsMax) return `takes ${Math.round(ms)} ms of CPU time`;
    return cost.bytes > stepBytesMax ? `takes ${Math.round(cost.bytes / 2 ** 20)} MiB` : undefined;
  } catch (error) {
    return error instanceof Error ? (error.stack ?? error.message) : `threw ${String(error)}`;
  }
}

async function costOf(target: FuzzTarget, number: number, now: () => number): Promise<Cost> {
  const random = new SeededRandom(number);
  const input = inputOf(target, random);
  const [startedMs, startedBytes] = [now(), heldBytes()];
  await target.decode(input, random);
  return { ms: now() - startedMs, bytes: heldBytes() - startedBytes };
}

function heldBytes(): number {
  const { used_heap_size, external_memory } = getHeapStatistics();
  return used_heap_size + external_memory;
}

/** This thread's where the system tells it, else the process's. */
function processorMs(): number {
  try {
    return Number(readFileSync("/proc/thread-self/schedstat", "latin1").split(" ")[0]) / 1e6;
  } catch {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  }
}

/** Milliseconds of CPU time that a fixed piece of work takes now. */
function referenceWork(): number {
  const startedMs = processorMs();
  let sum = 1;
  for (let i = 0; i < 5_000_000; i++) sum = (Math.imul(sum, 31) + i) | 0;
  return processorMs() - startedMs + (sum & 0);
}
