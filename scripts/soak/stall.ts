/**
 * How long work that touches every key holds up the loop of a real member. A loop that is held up as long as a
 * heartbeat would have missed one.
 *
 *   node build/scripts/soak.js stall [--keys 1000000] [--limit-ms 50] [--only "delete,lease revoke"]
 *
 * The member carries a probe (harness/stall/loop-probe.ts) that tells what the loop was late for: on a busy machine the time
 * it waited for a core is shown, and not held against it. A late tick with little time of either kind points to the disk:
 * a member without peers syncs its WAL on the loop.
 */

import { mkdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { readOptions } from "../../harness/checks/options.js";
import { Side } from "../../harness/measurement/side.js";
import { Member } from "../../harness/member.js";
import type { LoopLog } from "../../harness/stall/loop-probe.js";
import {
  describeLongest,
  type Interval,
  probeModule,
  readLoopLog,
  stallMs,
  wallMs,
} from "../../harness/stall/probed-loop.js";
import { type StallWork, stallWorks } from "../../harness/stall/stall-work.js";

/** A request may take 25 s, so that a busy machine does not end the run. */
const patience = ["--heartbeat-interval", "1000", "--election-timeout", "10000"];
const limits = ["--quota-backend-bytes", String(16 * 2 ** 30), "--max-txn-ops", "10000"];

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..");

interface Phase extends Interval {
  readonly name: string;
}

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const options = readOptions(args, { keys: 1_000_000, "limit-ms": 50, only: "" });
  const { keys, "limit-ms": limitMs } = options;
  const only = options.only === "" ? undefined : options.only.split(",");
  const unknown = only?.find((text) => !stallWorks.some(({ name }) => name.includes(text)));
  if (unknown !== undefined) throw new Error(`--only: no work has "${unknown}" in its name`);
  const directory = join(root, "build", "soak-data");
  mkdirSync(directory, { recursive: true });
  const log = join(directory, `loop-${process.pid}.json`);
  const member = await Member.start({
    name: "stall",
    command: [process.execPath, "--import", probeModule(log), join(root, "bin/etcd")],
    flags: [...limits, "--max-request-bytes", String(16 * 2 ** 20), ...patience],
    directory,
  });
  const totals = { passed: 0, failed: 0 };
  console.log(`${keys} keys; milliseconds the loop was late, of them on a core + waiting for one (collecting garbage)`);
  try {
    const side = new Side(member);
    for (const work of stallWorks) {
      if (!(only?.some((text) => work.name.includes(text)) ?? true)) continue;
      const isHeld = await perform(work, side, keys).then(
        async (phase) => report(phase, await readLoopLog(log, phase), limitMs),
        (error: unknown) => {
          console.log(`FAILED ${work.name}: ${String(error)}`);
          return false;
        },
      );
      totals[isHeld ? "passed" : "failed"]++;
    }
    return totals;
  } finally {
    await member.close();
    rmSync(log, { force: true });
  }
}

async function perform(work: StallWork, side: Side, keys: number): Promise<Phase> {
  await work.prepare?.(side, keys);
  const from = wallMs();
  await work.run(side, keys);
  return { name: work.name, from, to: wallMs() };
}

/** Whether no tick was as late as the limit. */
function report({ name, from, to }: Phase, log: LoopLog, limitMs: number): boolean {
  const { ticks } = log;
  const quantile = (part: number): string => {
    const tick = ticks[Math.min(ticks.length - 1, Math.floor(ticks.length * part))];
    return (tick === undefined ? 0 : stallMs(tick)).toFixed(1);
  };
  const isHeld = ticks.length > 0 && ticks.every((tick) => stallMs(tick) < limitMs);
  console.log(
    `${isHeld ? "ok  " : "LATE"} ${name}, ${((to - from) / 1000).toFixed(1)} s: p99 ${quantile(0.99)}, p99.9 ${quantile(0.999)}, longest ${describeLongest(log)}`,
  );
  return isHeld;
}
