/**
 * Heavy but legitimate use by Go's client: no request may fail, and no connection may be closed. Needs Go, 8 GB of memory
 * and a limit of 20,000 open files.
 *
 *   node build/scripts/soak.js heavy-use [SCENARIO...]
 */

import { buildHeavyUse, useHeavily } from "../../harness/clients/heavy-use.js";
import { Member } from "../../harness/member.js";

const scenarios = [
  "watch-cancel 50000",
  "mutex 10000",
  "short-deadlines 15000",
  "large-metadata 100",
  "large-events 2000 1",
  "large-ranges 32 40",
  "large-ranges 3000 1",
  "streams 100000",
  "connections 19000",
];

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  await buildHeavyUse();
  const chosen = scenarios.filter((scenario) => args.length === 0 || args.some((name) => scenario.startsWith(name)));
  let failed = 0;
  for (const scenario of chosen) {
    const member = await Member.start({ name: "heavy", command: [process.execPath, "bin/etcd"] });
    try {
      console.log(await useHeavily(member.endpoint, scenario));
    } catch (error) {
      failed++;
      console.log(String(error));
    } finally {
      await member.close();
    }
  }
  return { passed: chosen.length - failed, failed };
}
