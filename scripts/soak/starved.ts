/**
 * Fifty puts a second on a machine whose other processes want more than it has: does the leader stay, and how long do
 * writes take? Our cluster of three and Go's run side by side, so that they share the same minutes.
 *
 *   node build/scripts/soak.js starved [--minutes 10] [--busy 0,16,40]
 *
 * Fails if an acknowledged put is lost, or our leader changes where Go's does not. Times are only shown.
 */

import { startBusy, stopBusy } from "../../harness/busy.js";
import { Cluster, type Kind } from "../../harness/cluster/cluster.js";
import { Load } from "../../harness/cluster/load.js";
import { readExposition } from "../../harness/exposition.js";
import { option } from "../../harness/options.js";

const kinds = ["ours", "go"] as const satisfies readonly Kind[];
const writers = 10;
/** Of one writer: all together fifty puts a second when they are answered at once. */
const pauseMs = 200;
/** Longer than etcd's own limit for a request, so that none is given up that is still to be answered. */
const timeoutMs = 20_000;

/** Counters of a cluster's members. */
interface Counts {
  readonly leaderChanges: number;
  readonly lateHeartbeats: number;
}

interface Report {
  readonly leaderChanges: number;
  readonly wrong: readonly string[];
}

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const minutes = option(args, "--minutes", 10);
  const levels = (args.includes("--busy") ? (args[args.indexOf("--busy") + 1] ?? "") : "0,16,40")
    .split(",")
    .map(Number);
  const totals = { passed: 0, failed: 0 };
  for (const level of levels) {
    console.log(`beside ${level} busy processes, ${minutes} minutes`);
    const isHeld = await beside(level, minutes * 60_000);
    totals[isHeld ? "passed" : "failed"]++;
  }
  return totals;
}

async function beside(busyProcesses: number, durationMs: number): Promise<boolean> {
  const clusters: Cluster[] = [];
  let busy: ReturnType<typeof startBusy> = [];
  try {
    for (const kind of kinds) {
      const cluster = await Cluster.start({ kinds: [kind, kind, kind] });
      clusters.push(cluster);
      await cluster.leader();
    }
    busy = startBusy(busyProcesses);
    const stop = (): void => stopBusy(busy);
    const [ours, go] = await Promise.all(
      clusters.map((cluster, i) => observe(cluster, { name: kinds[i] ?? "", durationMs, stop })),
    );
    const wrong = [...(ours?.wrong ?? []), ...(go?.wrong ?? [])];
    for (const text of wrong) console.log(`✗ ${text}`);
    return wrong.length === 0 && (ours?.leaderChanges ?? 0) <= (go?.leaderChanges ?? 0);
  } finally {
    stopBusy(busy);
    await Promise.all(clusters.map((cluster) => cluster.close()));
  }
}

/** `stop` ends the busy processes, so that what is checked afterwards does not take for ever. */
async function observe(
  cluster: Cluster,
  { name, durationMs, stop }: { readonly name: string; readonly durationMs: number; readonly stop: () => void },
): Promise<Report> {
  const before = await countsOf(cluster);
  const clients = cluster.members.map(({ client }) => client);
  const load = new Load({ clients: () => clients, writers, prefix: "starved/", timeoutMs, pauseMs });
  load.start();
  await new Promise((resolve) => setTimeout(resolve, durationMs));
  await load.stop();
  stop();
  const after = await countsOf(cluster);
  const took = [...load.acknowledged.values()].map(({ tookMs }) => tookMs).sort((a, b) => a - b);
  const at = (part: number): string => (took[Math.floor((took.length - 1) * part)] ?? Number.NaN).toFixed(1);
  const meanMs = took.reduce((sum, ms) => sum + ms, 0) / took.length;
  const leaderChanges = after.leaderChanges - before.leaderChanges;
  const figures = [
    `${leaderChanges} changes of the leader`,
    `${after.lateHeartbeats - before.lateHeartbeats} late heartbeats`,
    `${took.length} puts, ${load.failures} without a response`,
    `mean ${meanMs.toFixed(1)}, p50 ${at(0.5)}, p99 ${at(0.99)}, longest ${at(1)} ms`,
  ];
  console.log(`  ${name}: ${figures.join("; ")}`);
  const wrong = [];
  for (const { client } of cluster.members) wrong.push(...(await load.check(client)));
  return { leaderChanges, wrong: wrong.slice(0, 5).map((text) => `${name}: ${text}`) };
}

/** Of the member that has seen the most changes; each new leader is seen by all of them. */
async function countsOf(cluster: Cluster): Promise<Counts> {
  const all = await Promise.all(cluster.endpoints.map((endpoint) => readExposition(`http://${endpoint}/metrics`)));
  return {
    leaderChanges: Math.max(...all.map((each) => each.value("etcd_server_leader_changes_seen_total"))),
    lateHeartbeats: all.reduce((sum, each) => sum + each.value("etcd_server_heartbeat_send_failures_total"), 0),
  };
}
