/**
 * Random requests of users with random grants: nobody is shown a key that he may not read (harness/grants/hunt.ts).
 *
 *   node build/scripts/soak.js grants [--count 100000] [--seed 1]
 */

import { readOptions } from "../../harness/checks/options.js";
import { GrantsHunt, programsPerRound } from "../../harness/grants/hunt.js";

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const { count, seed: first } = readOptions(args, { count: 100_000, seed: 1 });
  const rounds = Math.ceil(count / programsPerRound);
  const hunt = await GrantsHunt.start();
  let failed = 0;
  let showing = 0;
  try {
    for (let seed = first; seed < first + rounds; seed++) {
      const found = await hunt.round(seed);
      showing += found.showing;
      if (found.leaks.length === 0) continue;
      failed++;
      console.log(`node build/scripts/soak.js grants --count ${programsPerRound} --seed ${seed}`);
      for (const leak of found.leaks) console.log(`  ${leak}`);
    }
  } finally {
    await hunt.close();
  }
  console.log(`${rounds * programsPerRound} programs; ${showing} messages have shown keys to who may read them`);
  return { passed: rounds - failed, failed: showing === 0 ? rounds : failed };
}
