/**
 * The rows `--only secured-discovery`: service discovery through Go's client (tests/interop/go/discoveryload) on three
 * secured members. One cluster runs undisturbed, then loses its leader, and then has a rolling restart.
 */

import { setTimeout as delay } from "node:timers/promises";
import { until } from "../harness/cluster/cluster.js";
import type { Trio } from "../harness/measurement/trio.js";
import type { Member } from "../harness/member.js";
import { type Figure, medianLines, type RunOptions } from "./figures.js";
import { buildGoProgram, GoLoad } from "./go-program.js";
import { Security } from "./secured.js";
import type { Line } from "./table.js";

export interface DiscoveryOptions extends RunOptions {
  /** How long the load runs before the CPU time is measured. */
  readonly warmMinutes: number;
  readonly scale: number;
}

const periodMs = 20_000;
/** A lease that is no longer renewed has expired by then, even if a new leader has extended it. */
const expiryMs = 12_000;

export async function measureDiscovery(options: DiscoveryOptions): Promise<readonly Line[]> {
  await buildGoProgram("discoveryload");
  const row = `3 secured members, ${5000 * options.scale} leases`;
  return Security.use(options.directory, (security) =>
    medianLines(options, async (server) => {
      const trio = await security.startTrio(server, "/services/");
      const endpoints = trio.members.map(({ endpoint }) => endpoint);
      const load = new GoLoad("discoveryload", [`-scale=${options.scale}`, ...security.loadFlags, ...endpoints]);
      try {
        await load.next();
        await delay(options.warmMinutes * 60_000);
        return [
          ...(await undisturbed(row, trio, load)),
          ...(await killLeader(`${row}, leader killed`, trio, load)),
          ...(await restartInTurn(`${row}, rolling restart`, trio, load)),
        ];
      } finally {
        await load.close();
        await trio.close();
      }
    }),
  );
}

async function undisturbed(row: string, trio: Trio, load: GoLoad): Promise<readonly Figure[]> {
  const before = trio.cpuSeconds();
  await delay(periodMs);
  const value = trio.cpuSeconds() - before;
  return [{ name: `${row}: CPU for 20 s`, unit: "s", target: 0.5, value }, ...(await losses(row, load))];
}

/** The leader stays down for longer than a lease lasts. */
async function killLeader(row: string, trio: Trio, load: GoLoad): Promise<readonly Figure[]> {
  const leader = await leaderOf(trio);
  await leader.stop({ force: true });
  const { ms, unserved } = await serve(load);
  await delay(expiryMs);
  await leader.boot();
  return [
    { name: `${row}: every client is served again`, unit: "ms", target: 1, value: ms },
    { name: `${row}: clients not served`, unit: "", limit: 0, value: unserved },
    ...(await losses(row, load)),
  ];
}

/** The leader goes last. Each member is started as soon as it has ended, and the next is stopped when all clients are served. */
async function restartInTurn(row: string, trio: Trio, load: GoLoad): Promise<readonly Figure[]> {
  const leader = await leaderOf(trio);
  const startedMs = performance.now();
  let [longestMs, unserved] = [0, 0];
  for (const member of [...trio.members.filter((other) => other !== leader), leader]) {
    await member.stop();
    const [served] = await Promise.all([serve(load), member.boot()]);
    longestMs = Math.max(longestMs, served.ms);
    unserved += served.unserved;
  }
  const wholeMs = performance.now() - startedMs;
  await delay(expiryMs);
  return [
    { name: `${row}: until all are restarted and every client is served`, unit: "ms", target: 1, value: wholeMs },
    { name: `${row}: longest wait after a member has ended`, unit: "ms", target: 1, value: longestMs },
    { name: `${row}: clients not served`, unit: "", limit: 0, value: unserved },
    ...(await losses(row, load)),
  ];
}

function leaderOf({ members }: Trio): Promise<Member> {
  return until("leader", 60_000, async () => {
    const metrics = await Promise.all(members.map((member) => member.get("/metrics")));
    return members.find((_, at) => /^etcd_server_is_leader 1$/m.test(metrics[at]?.body ?? ""));
  });
}

async function serve(load: GoLoad): Promise<{ readonly ms: number; readonly unserved: number }> {
  const startedMs = performance.now();
  const { unservedClients } = await load.next<{ unservedClients: number }>("serve");
  return { ms: performance.now() - startedMs, unserved: unservedClients };
}

async function losses(row: string, load: GoLoad): Promise<readonly Figure[]> {
  const { lostLeases, missedEvents } = await load.next<{ lostLeases: number; missedEvents: number }>("check");
  return [
    { name: `${row}: leases lost`, unit: "", limit: 0, value: lostLeases },
    { name: `${row}: events missed`, unit: "", limit: 0, value: missedEvents },
  ];
}
