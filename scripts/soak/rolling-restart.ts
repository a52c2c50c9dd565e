/**
 * The leader of three is stopped with SIGTERM and started again, over and over, while Go's client writes, reads, renews
 * leases and watches through all members. No call may fail. Needs Go.
 *
 *   node build/scripts/soak.js rolling-restart [--restarts 100]
 */

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { promisify } from "node:util";
import { Cluster, delay } from "../../harness/cluster/cluster.js";
import { option } from "../../harness/options.js";
import { foreignPrograms, repository } from "../../harness/repository.js";

/** Time for the client to connect to a restarted member again. */
const settleMs = 1500;

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const restarts = option(args, "--restarts", 100);
  const program = join(foreignPrograms, "steadyload");
  const build = { cwd: join(repository, "tests/interop/go"), env: { ...process.env, CGO_ENABLED: "0" } };
  await promisify(execFile)("go", ["build", "-mod=readonly", "-trimpath", "-o", program, "./steadyload"], build);
  const cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"] });
  const load = spawn(program, cluster.endpoints, { stdio: ["pipe", "inherit", "inherit"] });
  try {
    const exited = once(load, "exit");
    for (let restart = 1; restart <= restarts; restart++) {
      await delay(settleMs);
      // Every fourth time a follower is restarted.
      const member = restart % 4 === 0 ? await cluster.follower() : await cluster.leader();
      await member.process.stop();
      await member.process.boot();
      console.log(`restart ${restart}: ${member.name}`);
    }
    load.stdin.end();
    const [code] = await exited;
    return code === 0 ? { passed: restarts, failed: 0 } : { passed: 0, failed: 1 };
  } finally {
    load.kill();
    await cluster.close();
  }
}
