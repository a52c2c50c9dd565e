/**
 * The SDK's locks, elections, announcements and `follow` as clients in the deterministic simulator.
 *
 *   node build/scripts/soak.js sdk-sim [--first 1] [--seeds 1000]
 */

import { simulateSdk } from "@etcd-ts/sim";
import { option } from "../../harness/options.js";

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const first = option(args, "--first", 1);
  const totals = { passed: 0, failed: 0 };
  let [grants, states] = [0, 0];
  for (let seed = first; seed < first + option(args, "--seeds", 1000); seed++) {
    const result = await simulateSdk(seed);
    grants += result.grants;
    states += result.followedStates;
    totals[result.violation === undefined ? "passed" : "failed"]++;
    if (result.violation === undefined) continue;
    console.log(`seed ${seed} (${result.kind}) FAILED ${result.violation}\n  ${result.faults.join("\n  ")}`);
    console.log(`  again: npm run soak -- sdk-sim --first ${seed} --seeds 1`);
  }
  console.log(`${grants} locks and terms and ${states} followed states were checked`);
  return totals;
}
