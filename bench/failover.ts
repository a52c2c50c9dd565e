/**
 * The rows `--only failover`: for how long no write of Go's client (tests/interop/go/failoverload) succeeds after `kill -9`
 * of the leader of three.
 */

import { Trio } from "../harness/measurement/trio.js";
import type { MemberOptions } from "../harness/member.js";
import type { RunOptions } from "./figures.js";
import { buildGoProgram, GoLoad } from "./go-program.js";
import type { Security } from "./secured.js";
import { columnsOf, inTurns, mapServers } from "./servers.js";
import { type Line, median, p99 } from "./table.js";

/** With fewer than 100 kills, the 99th percentile is the longest gap. */
const killsPerRun = 4;

export async function measureFailover(options: RunOptions, security?: Security): Promise<Line[]> {
  await buildGoProgram("failoverload");
  const gaps = await inTurns(options.servers, options.runs * killsPerRun, (command, name) =>
    gapMs({ name, command, directory: options.directory }, security),
  );
  const line = (what: string, figure: (values: readonly number[]) => number, target: number): Line => ({
    name: `3 ${security === undefined ? "" : "secured "}members: write gap after kill -9 of the leader, ${what}`,
    unit: "ms",
    ...columnsOf(mapServers(gaps, (values) => ({ value: figure(values) }))),
    target,
    lessIsBetter: true,
  });
  return [line("median", median, 0.15), line("p99", p99, 0.3)];
}

async function gapMs(server: MemberOptions, security: Security | undefined): Promise<number> {
  const trio = await (security?.startTrio(server, "gap/") ?? Trio.start(server));
  const endpoints = trio.followers.map(({ endpoint }) => endpoint);
  const load = new GoLoad("failoverload", [...(security?.loadFlags ?? []), ...endpoints]);
  try {
    await load.next();
    await trio.leader.stop({ force: true });
    return (await load.next<{ gapMs: number }>("killed")).gapMs;
  } finally {
    await load.close();
    await Promise.all(trio.members.map((member) => member.stop({ force: true })));
    await trio.close();
  }
}
