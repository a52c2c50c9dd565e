/** The rows `--only failover`: for how long no write succeeds after `kill -9` of the leader of three. */

import { setTimeout as delay } from "node:timers/promises";
import { EtcdClient } from "@etcd-ts/client";
import { Load } from "../harness/cluster/load.js";
import { Trio, type TrioOptions } from "../harness/measurement/trio.js";
import { type Commands, columnsOf, inTurns, mapServers } from "./servers.js";
import { type Line, median, p99 } from "./table.js";

export interface FailoverOptions {
  readonly servers: Commands;
  readonly runs: number;
  readonly directory: string;
}

/** With fewer than 100 kills, the 99th percentile is the longest gap. */
const killsPerRun = 4;
const writers = 40;
/** Time for the streams between the members to open. */
const settleMs = 500;

export async function measureFailover(options: FailoverOptions): Promise<Line[]> {
  const gaps = await inTurns(options.servers, options.runs * killsPerRun, (command, name) =>
    gapMs({ name, command, directory: options.directory }),
  );
  const line = (what: string, figure: (values: readonly number[]) => number, target: number): Line => ({
    name: `3 members: write gap after kill -9 of the leader, ${what}`,
    unit: "ms",
    ...columnsOf(mapServers(gaps, (values) => ({ value: figure(values) }))),
    target,
    lessIsBetter: true,
  });
  return [line("median", median, 0.15), line("p99", p99, 0.3)];
}

async function gapMs(options: TrioOptions): Promise<number> {
  const trio = await Trio.start(options);
  const clients = trio.followers.map(({ endpoint }) => new EtcdClient({ endpoints: [endpoint], waitForReady: true }));
  // Short and different timeouts let some writer try at any time, so that the gap ends as soon as writes are possible.
  const timeoutMs = (writer: number): number => 100 + 10 * writer;
  const load = new Load({ clients: () => clients, writers, prefix: "gap/", timeoutMs, pauseMs: 20 });
  try {
    load.start();
    await Promise.all([load.more(200), delay(settleMs)]);
    const killedAt = performance.now();
    await trio.leader.stop({ force: true });
    // More than the puts that were already committed.
    await load.more(3 * writers);
    return load.gapAfter(killedAt);
  } finally {
    await load.stop();
    for (const client of clients) client.close();
    await Promise.all(trio.members.map((member) => member.stop({ force: true })));
    await trio.close();
  }
}
