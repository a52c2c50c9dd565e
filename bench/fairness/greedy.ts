/** The greedy client, in a process of its own so that its work does not delay the careful client's event loop. */

import { greedyLoads } from "./greedy-loads.js";
import { type Address, Wire } from "./wire.js";

export interface GreedyOrder extends Address {
  readonly load: string;
  readonly scale: number;
  /** 0: only prepare the load. */
  readonly seconds: number;
}

export interface GreedyResult {
  readonly perSecond: number;
  readonly failures: number;
  readonly firstFailure: string | undefined;
}

const order = JSON.parse(process.argv[2] ?? "") as GreedyOrder;
const load = greedyLoads(order.scale)[order.load];
const wire = await Wire.open(order);
let beganMs: number | undefined;
/** From the first call on, so that building the requests is not counted. */
const elapsedMs = (): number => {
  beganMs ??= performance.now();
  return performance.now() - beganMs;
};
let units = 0;
let failures = 0;
let firstFailure: string | undefined;
if (order.seconds === 0) await load?.prepare?.(wire);
else {
  await load?.run({
    wire,
    isOver: () => elapsedMs() >= order.seconds * 1000,
    done: (count) => {
      units += count;
    },
    failed: (error) => {
      failures++;
      firstFailure ??= String(error);
    },
  });
}
const result: GreedyResult = { perSecond: (1000 * units) / elapsedMs(), failures, firstFailure };
process.stdout.write(JSON.stringify(result), () => process.exit(0));
