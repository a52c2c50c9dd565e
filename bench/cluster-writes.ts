/** The rows `--only cluster-writes`: Go's client puts random values through all endpoints of three new members. */

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { Trio, type TrioOptions } from "../harness/measurement/trio.js";
import { buildGoProgram, goProgram } from "./go-program.js";
import { type Commands, columnsOf, inTurns, mapServers, printFigure } from "./servers.js";
import { type Line, median } from "./table.js";

export interface ClusterWritesOptions {
  readonly servers: Commands;
  readonly runs: number;
  /** For how long the rate of a warm cluster is measured. */
  readonly seconds: number;
  readonly directory: string;
  readonly flags: readonly string[];
}

/** What tests/interop/go/putload prints. */
interface Result {
  readonly putsBySecond: readonly number[];
  readonly failed: number;
  readonly meanMs: number;
  readonly p99Ms: number;
}

interface Row extends Pick<Line, "name" | "unit" | "target"> {
  /** For how long the load must run. */
  readonly seconds: number;
  figure(result: Result): number;
}

/** The rows of one load share their clusters. */
interface Load {
  readonly name: string;
  readonly flags: readonly string[];
  readonly rows: readonly Row[];
}

const coldSeconds = 10;
const warmAfterSeconds = 20;
const sequentialSecondsMax = 600;

export async function measureClusterWrites(
  options: ClusterWritesOptions,
  isWanted: (name: string, group: string) => boolean,
  add: (lines: readonly Line[]) => void,
): Promise<void> {
  for (const load of loads(Math.ceil(options.seconds))) {
    const name = `3 members, Go's client, ${load.name}`;
    const named = load.rows.map((row) => ({ ...row, name: `${name}: ${row.name}` }));
    const rows = named.filter((row) => isWanted(row.name, "cluster-writes"));
    if (rows.length > 0) add(await measureLoad({ ...load, name, rows }, options));
  }
}

function loads(warmSeconds: number): readonly Load[] {
  const cold = rateRow(`first ${coldSeconds} s`, { from: 0, to: coldSeconds, target: 1 });
  const warm = (target: number): Row =>
    rateRow(`after ${warmAfterSeconds} s`, { from: warmAfterSeconds, to: warmAfterSeconds + warmSeconds, target });
  return [
    { name: "100 callers put 256 B", flags: ["-callers=100", "-value-bytes=256"], rows: [cold, warm(2.5)] },
    { name: "100 callers put 2 kB", flags: ["-callers=100", "-value-bytes=2000"], rows: [warm(2)] },
    { name: "100 callers put 15 kB", flags: ["-callers=100", "-value-bytes=15000"], rows: [cold, warm(2)] },
    { name: "100 callers put 100 kB", flags: ["-callers=100", "-value-bytes=100000"], rows: [cold] },
    {
      name: "800 puts of 15 kB a second",
      flags: ["-rate=800", "-value-bytes=15000"],
      rows: [{ name: "p99", unit: "ms", target: 3, seconds: coldSeconds, figure: ({ p99Ms }) => p99Ms }],
    },
    {
      name: "first 3000 sequential puts",
      flags: ["-callers=1", "-count=3000", "-value-bytes=256"],
      rows: [{ name: "mean", unit: "ms", target: 1.2, seconds: sequentialSecondsMax, figure: ({ meanMs }) => meanMs }],
    },
  ];
}

function rateRow(name: string, { from, to, target }: Readonly<Record<"from" | "to" | "target", number>>): Row {
  const figure = ({ putsBySecond }: Result): number => sum(putsBySecond.slice(from, to)) / (to - from);
  return { name, unit: "/s", target, seconds: to, figure };
}

async function measureLoad(load: Load, { servers, runs, flags, directory }: ClusterWritesOptions): Promise<Line[]> {
  await buildGoProgram("putload");
  const results = await inTurns(servers, runs, async (command, name) => {
    const result = await run(load, { name, command, flags, directory });
    for (const row of load.rows) printFigure(name, { ...row, value: row.figure(result) });
    return result;
  });
  const lines = load.rows.map(({ figure, seconds: _, ...row }): Line => {
    const medians = mapServers(results, (each) => ({ value: median(each.map(figure)) }));
    return { ...row, ...columnsOf(medians), lessIsBetter: row.unit === "ms" };
  });
  const failed = mapServers(results, (each) => ({ value: sum(each.map((result) => result.failed)) }));
  if (Object.values(failed).every(({ value }) => value === 0)) return lines;
  // Refusing puts must not be a way to meet a target.
  const target = failed.ours.value > 0 ? { target: 0 } : {};
  return [...lines, { name: `${load.name}: failed`, unit: "", ...columnsOf(failed), ...target, lessIsBetter: true }];
}

async function run({ flags, rows }: Load, options: TrioOptions): Promise<Result> {
  const trio = await Trio.start(options);
  try {
    const seconds = `-seconds=${Math.max(...rows.map((row) => row.seconds))}`;
    const endpoints = trio.members.map(({ endpoint }) => endpoint);
    const { stdout } = await promisify(execFile)(goProgram("putload"), [...flags, seconds, ...endpoints]);
    return JSON.parse(stdout) as Result;
  } finally {
    await Promise.all(trio.members.map((member) => member.stop({ force: true })));
    await trio.close();
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
