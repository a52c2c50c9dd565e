/**
 * The leader of three is stopped with SIGTERM and started again, over and over, while Go's client writes, reads, renews
 * leases and watches through all members. No call may fail. Needs Go.
 *
 *   node build/scripts/soak.js rolling-restart [--restarts 100]
 */

import { Cluster, delay } from "../../harness/cluster/cluster.js";
import { SteadyLoad } from "../../harness/cluster/steady-load.js";
import { option } from "../../harness/options.js";

/** Time for the client to connect to a restarted member again. */
const settleMs = 1500;

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const restarts = option(args, "--restarts", 100);
  await SteadyLoad.build();
  const cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"] });
  const load = new SteadyLoad(cluster.endpoints);
  try {
    for (let restart = 1; restart <= restarts; restart++) {
      await delay(settleMs);
      // Every fourth time a follower is restarted.
      const member = restart % 4 === 0 ? await cluster.follower() : await cluster.leader();
      await member.process.stop();
      await member.process.boot();
      console.log(`restart ${restart}: ${member.name}`);
    }
    return (await load.stop()) ? { passed: restarts, failed: 0 } : { passed: 0, failed: 1 };
  } finally {
    load.kill();
    await cluster.close();
  }
}
