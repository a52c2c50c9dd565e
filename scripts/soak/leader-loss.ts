/**
 * The leader of three is killed or frozen, over and over, while Go's client writes, reads and renews leases through the other
 * two with a deadline of 5 s. Then members are stopped with SIGTERM and started again, while it uses all three. No call may
 * fail, and every put must be applied once. Needs Go.
 *
 *   node build/scripts/soak.js leader-loss [--kills 100] [--freezes 20] [--restarts 100]
 */

import { readOptions } from "../../harness/checks/options.js";
import { Cluster, type ClusterMember, delay } from "../../harness/cluster/cluster.js";
import { SteadyLoad } from "../../harness/cluster/steady-load.js";

/** Time for the client to connect to a restarted member again. */
const settleMs = 1500;

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const { kills, freezes, restarts } = readOptions(args, { kills: 100, freezes: 20, restarts: 100 });
  const faults = [
    ...Array.from({ length: kills }, () => "kill" as const),
    ...Array.from({ length: freezes }, () => "freeze" as const),
  ];
  await SteadyLoad.build();
  const cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"] });
  let failed = 0;
  let repeated = 0;
  try {
    for (const [round, fault] of faults.entries()) {
      const result = await loseLeader(cluster, fault);
      if (!result.hasPassed) failed++;
      repeated += result.repeated;
      console.log(`${result.hasPassed ? "✓" : "✗"} ${fault} ${round + 1}: ${result.repeated} proposals repeated`);
    }
    if (restarts > 0 && !(await restartInTurn(cluster, restarts))) failed++;
  } finally {
    await cluster.close();
  }
  const checks = faults.length + Math.min(restarts, 1);
  if (repeated > 0 || faults.length === 0) return { passed: checks - failed, failed };
  console.log("✗ no write was in flight at any fault");
  return { passed: 0, failed: failed + 1 };
}

async function loseLeader(
  cluster: Cluster,
  fault: "freeze" | "kill",
): Promise<{ hasPassed: boolean; repeated: number }> {
  const leader = await cluster.leader();
  const survivors = cluster.others(leader);
  const before = await proposalsRepeated(survivors);
  const endpoints = survivors.map(({ process }) => process.endpoint);
  const load = new SteadyLoad(endpoints, ["-timeout=5s", "-require-leader=false"]);
  try {
    await load.ready;
    if (fault === "kill") await leader.process.stop({ force: true });
    else process.kill(leader.process.pid, "SIGSTOP");
    await cluster.leader(survivors);
    const hasPassed = await load.stop();
    if (fault === "kill") await leader.process.boot();
    else process.kill(leader.process.pid, "SIGCONT");
    await cluster.caughtUp([...survivors, leader]);
    return { hasPassed, repeated: (await proposalsRepeated(survivors)) - before };
  } finally {
    load.kill();
  }
}

/** True when no call has failed. */
async function restartInTurn(cluster: Cluster, restarts: number): Promise<boolean> {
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
    return await load.stop();
  } finally {
    load.kill();
  }
}

async function proposalsRepeated(members: readonly ClusterMember[]): Promise<number> {
  let total = 0;
  for (const { process } of members) {
    const metrics = await (await fetch(`http://${process.endpoint}/metrics`)).text();
    total += Number(/^etcd_ts_proposals_repeated_total (\d+)/m.exec(metrics)?.[1]);
  }
  return total;
}
