/**
 * `npm run soak -- backups [--seeds 200] [--first-seed 1] [--steps 150] [--go | --continuous]`: random histories of a
 * cluster, each revision restored from its backups and compared with the cluster's whole state.
 */

import { parseArgs } from "node:util";
import { checkContinuousHistory } from "../../harness/backups/continuous-history.js";
import { checkRandomHistory } from "../../harness/backups/random-history.js";
import type { SoakResult } from "../soak.js";

export async function run(args: string[]): Promise<SoakResult> {
  const { values } = parseArgs({
    args,
    options: {
      seeds: { type: "string", default: "200" },
      "first-seed": { type: "string", default: "1" },
      steps: { type: "string", default: "150" },
      go: { type: "boolean", default: false },
      continuous: { type: "boolean", default: false },
    },
  });
  const [first, count] = [Number(values["first-seed"]), Number(values.seeds)];
  let failed = 0;
  for (let seed = first; seed < first + count; seed++) {
    try {
      const counts = values.continuous
        ? await checkContinuousHistory(seed, Number(values.steps))
        : await checkRandomHistory(values.go ? "go" : "ours", seed, Number(values.steps));
      console.log(`seed ${seed}: ${JSON.stringify(counts)}`);
    } catch (error) {
      failed++;
      console.log(error instanceof Error ? error.message : error);
    }
  }
  return { passed: count - failed, failed };
}
