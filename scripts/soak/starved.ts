/**
 * Fifty puts a second on a machine whose other processes want more than it has: the leader must stay, and writes
 * must be answered. Our cluster of three and Go's run side by side, so that they share the same minutes.
 *
 *   node build/scripts/soak.js starved [--minutes 10] [--busy 0,16,40]
 *
 * Fails if an acknowledged put is lost, or if our cluster has more changes of leader or unanswered puts than Go's.
 */

import assert from "node:assert";
import { readOptions } from "../../harness/checks/options.js";
import { Cluster, type Kind } from "../../harness/cluster/cluster.js";
import { Load } from "../../harness/cluster/load.js";
import { startBusy, stopBusy } from "../../harness/measurement/busy.js";
import { readExposition } from "../../harness/measurement/exposition.js";

const kinds = ["ours", "go"] as const satisfies readonly Kind[];
const writers = 10;
/** Of one writer: all together fifty puts a second when they are answered at once. */
const pauseMs = 200;
/** Longer than etcd's own limit for a request, so that none is given up that is still to be answered. */
const timeoutMs = 20_000;

interface Report {
  readonly leaderChanges: number;
  readonly unanswered: number;
  readonly wrong: readonly string[];
}

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const { minutes, busy } = readOptions(args, { minutes: 10, busy: "0,16,40" });
  const levels = busy.split(",").map(Number);
  if (!/^\d+(,\d+)*$/.test(busy)) throw new Error("--busy needs whole numbers, separated by commas");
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
    assert(ours !== undefined && go !== undefined);
    const wrong = [...ours.wrong, ...go.wrong];
    for (const text of wrong) console.log(`✗ ${text}`);
    return wrong.length === 0 && ours.leaderChanges <= go.leaderChanges && ours.unanswered <= go.unanswered;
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
  const before = await leaderChangesOf(cluster);
  const clients = cluster.members.map(({ client }) => client);
  const load = new Load({ clients: () => clients, writers, prefix: "starved/", timeoutMs, pauseMs });
  load.start();
  await new Promise((resolve) => setTimeout(resolve, durationMs));
  await load.stop();
  stop();
  const leaderChanges = (await leaderChangesOf(cluster)) - before;
  const puts = load.acknowledged.size;
  console.log(`  ${name}: ${leaderChanges} changes of the leader; ${puts} puts, ${load.failures} without a response`);
  const wrong = puts === 0 ? ["no put was acknowledged"] : [];
  for (const { client } of cluster.members) wrong.push(...(await load.check(client)));
  return { leaderChanges, unanswered: load.failures, wrong: wrong.slice(0, 5).map((text) => `${name}: ${text}`) };
}

/** Of the member that has seen the most changes; each new leader is seen by all of them. */
async function leaderChangesOf(cluster: Cluster): Promise<number> {
  const all = await Promise.all(cluster.endpoints.map((endpoint) => readExposition(`http://${endpoint}/metrics`)));
  return Math.max(...all.map((each) => each.value("etcd_server_leader_changes_seen_total")));
}
