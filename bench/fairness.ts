/**
 * A careful client beside a greedy one, each on its own connection to the leader of three members. Each run starts a new
 * cluster and measures the greedy client alone, the careful client alone, and both together.
 */

import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { kv, maintenance } from "@etcd-ts/api";
import { Trio } from "../harness/measurement/trio.js";
import { type CarefulResult, carefully, type Latency } from "./fairness/careful.js";
import type { GreedyOrder, GreedyResult } from "./fairness/greedy.js";
import { greedyLoads } from "./fairness/greedy-loads.js";
import { bytes, Wire } from "./fairness/wire.js";
import { type Commands, entriesOf, inTurns, mapServers, type PerServer, printFigure } from "./servers.js";
import { median } from "./table.js";

export interface FairnessOptions {
  readonly servers: Commands;
  readonly runs: number;
  readonly flags: readonly string[];
  readonly directory: string;
  readonly seconds: number;
  /** Of the greedy client's numbers. The targets hold for 1. */
  readonly scale: number;
}

interface Measured {
  readonly idle: CarefulResult;
  readonly loaded: CarefulResult;
  readonly alone: GreedyResult;
  readonly together: GreedyResult;
  readonly elections: number;
}

/** The runs of one server. */
type Runs = readonly Measured[];

export interface FairnessRow extends PerServer<Runs> {
  readonly load: string;
}

export const fairnessLoads: readonly string[] = Object.keys(greedyLoads());

const greedyShareMin = 0.7;
const warmUpSeconds = 3;
/** Our members regard an earlier writer as present for so long. */
const writerGapMs = 3000;
/** For a call, and for what the greedy client has in flight at its end. */
const timeoutMs = 60_000;

export async function measureFairness(load: string, options: FairnessOptions): Promise<FairnessRow> {
  const results = await inTurns(options.servers, options.runs, async (command, name): Promise<Runs> => {
    try {
      const measured = await measure(load, name, command, options);
      printFigure(name, { name: `${load}: put p50`, unit: "ms", value: measured.loaded.put.p50Ms });
      printFigure(name, { name: `${load}: put p99`, unit: "ms", value: measured.loaded.put.p99Ms });
      return [measured];
    } catch (error) {
      if (name === "ours") throw error;
      // Another server that collapses under one load must not cost the other rows.
      process.stderr.write(`  a run of ${name} was not measured: ${error}\n`);
      return [];
    }
  });
  return { load, ...mapServers(results, (runs) => runs.flat()) };
}

/** The targets that our side has missed. */
export function missedTargets({ ours, peer = [] }: FairnessRow): string[] {
  const isLate = (kind: "put" | "get"): boolean => {
    const peerMs = peer.length === 0 ? 0 : latencyOf(peer, "loaded", kind).p99Ms;
    return latencyOf(ours, "loaded", kind).p99Ms > Math.max(peerMs / 10, 3 * latencyOf(ours, "idle", kind).p99Ms);
  };
  const checks = {
    "put p99": isLate("put"),
    "get p99": isLate("get"),
    failures: ours.some(({ loaded }) => loaded.failures > 0),
    leases: ours.some(({ loaded }) => loaded.leasesLost > 0),
    elections: ours.some(({ elections }) => elections > 0),
    share: !(shareOf(ours) >= greedyShareMin),
  };
  return Object.entries(checks).flatMap(([name, isMissed]) => (isMissed ? [name] : []));
}

export function renderFairness(rows: readonly FairnessRow[]): string {
  const titles = ["beside", "", "put idle", "put loaded", "get idle", "get loaded", "failed", "leases lost"];
  const table = [
    [...titles, "elections", "greedy alone, per second", "its share", "its failures", "missed"],
    ...rows.flatMap((row) => [
      [row.load, "ours", ...cells(row.load, row.ours), missedTargets(row).join(", ")],
      ...entriesOf(row)
        .filter(([name, runs]) => name !== "ours" && runs.length > 0)
        .map(([name, runs]) => ["", name, ...cells(row.load, runs)]),
    ]),
  ];
  const widthOf = (column: number): number => Math.max(...table.map((line) => line[column]?.length ?? 0));
  const lines = table.map((line) => line.map((cell, column) => cell.padEnd(widthOf(column))).join("  "));
  return ["The careful client's latencies are p50 / p99 in ms.", ...lines.map((line) => line.trimEnd())].join("\n");
}

/** Latencies and rates are medians of the runs, and counts are sums. */
function cells(load: string, runs: Runs): string[] {
  const shown = ({ p50Ms, p99Ms }: Latency): string => `${p50Ms.toFixed(1)} / ${p99Ms.toFixed(1)}`;
  const sum = (count: (run: Measured) => number): string => String(runs.reduce((total, run) => total + count(run), 0));
  return [
    shown(latencyOf(runs, "idle", "put")),
    shown(latencyOf(runs, "loaded", "put")),
    shown(latencyOf(runs, "idle", "get")),
    shown(latencyOf(runs, "loaded", "get")),
    sum(({ loaded }) => loaded.failures),
    sum(({ loaded }) => loaded.leasesLost),
    sum(({ elections }) => elections),
    `${median(runs.map(({ alone }) => alone.perSecond)).toFixed(1)} ${greedyLoads()[load]?.unit}`,
    `${Math.round(100 * shareOf(runs))} %`,
    sum(({ alone, together }) => alone.failures + together.failures),
  ];
}

function latencyOf(runs: Runs, phase: "idle" | "loaded", kind: "put" | "get"): Latency {
  const latencies = runs.map((run) => run[phase][kind]);
  return { p50Ms: median(latencies.map(({ p50Ms }) => p50Ms)), p99Ms: median(latencies.map(({ p99Ms }) => p99Ms)) };
}

function shareOf(runs: Runs): number {
  return median(runs.map(({ alone, together }) => together.perSecond / alone.perSecond));
}

async function measure(
  load: string,
  name: string,
  command: readonly string[],
  { flags, directory, seconds, scale }: FairnessOptions,
): Promise<Measured> {
  const trio = await Trio.start({ name, command, flags, directory });
  const address = { host: trio.host, port: trio.port };
  const wire = await Wire.open(address);
  const term = async (): Promise<number> => Number((await wire.call(maintenance.status, {}, { timeoutMs })).raftTerm);
  try {
    const firstTerm = await term();
    await greedy({ ...address, load, scale, seconds: 0 });
    // Otherwise the first phase would include compiling the server's code, and the last one would not.
    await greedy({ ...address, load, scale, seconds: warmUpSeconds });
    await settle(trio, wire);
    await sleep(writerGapMs);
    const alone = await greedy({ ...address, load, scale, seconds });
    await settle(trio, wire);
    const [idle] = await carefully(address, () => sleep(seconds * 1000));
    const [loaded, together] = await carefully(address, () => greedy({ ...address, load, scale, seconds }));
    return { idle, loaded, alone, together, elections: (await term()) - firstTerm };
  } finally {
    wire.channel.close();
    await trio.close();
  }
}

async function greedy(order: GreedyOrder): Promise<GreedyResult> {
  const program = fileURLToPath(new URL("./fairness/greedy.js", import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, [program, JSON.stringify(order)], {
    timeout: order.seconds * 1000 + timeoutMs,
  });
  const result = JSON.parse(stdout) as GreedyResult;
  if (result.failures > 0) process.stderr.write(`  ${result.failures} greedy calls failed: ${result.firstFailure}\n`);
  return result;
}

/** Waits, for 30 s at most, until the members have finished what the greedy client left behind. */
async function settle(trio: Trio, wire: Wire): Promise<void> {
  await wire.call(kv.put, { key: bytes("settled") }, { timeoutMs }).catch(() => {});
  for (let look = 0; look < 100; look++) {
    const cpuSeconds = trio.cpuSeconds();
    await sleep(300);
    if (trio.cpuSeconds() - cpuSeconds < 0.035) return;
  }
}
