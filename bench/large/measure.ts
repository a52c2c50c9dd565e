/** The rows of `npm run bench -- --only large`; bench/main.ts lists the options. */

import { statfsSync } from "node:fs";
import { buildGoProgram } from "../go-program.js";
import { type Commands, columnsOf, inTurns, mapServers, type PerServer, printFigure } from "../servers.js";
import { type Line, median } from "../table.js";
import { type Dataset, largeValues, pods, randomValues } from "./driver.js";
import { clusterOperations, clusterRows } from "./operations.js";
import { coldCluster, coldLargeValues, smallValueReads } from "./reads.js";
import { type Figure, manyKeys, newMember, oneMember, type Run, threeMembers } from "./scenarios.js";

export interface LargeOptions {
  readonly servers: Commands;
  /** `large`, or `large:` and a row or a dataset. */
  readonly only: readonly string[];
  /** Undefined: the size that each row is meant for. */
  readonly gigabytes: number | undefined;
  readonly history: boolean;
  readonly loadSeconds: number;
  readonly repeats: number;
  readonly directory: string;
}

interface Scenario {
  readonly rows: readonly string[];
  /** How many databases exist at one time, temporary copies included. */
  readonly copies: number;
  /** Without `--size`; 1 GB when absent. */
  readonly bytes?: number;
  /** The disk space of Go's database and WAL, divided by the size of the keys and values. */
  readonly peerFactor?: number;
  measure(run: Run): Promise<void>;
}

const datasets = { pods, random: randomValues };
const clusterDatasets = { pods, random: largeValues };
const oneMemberRows = ["size", "load", "memory", "restart", "compaction"];
const otherScenarios: readonly Scenario[] = [
  { rows: ["catch-up"], copies: 3, measure: threeMembers },
  { rows: ["new-member"], copies: 4, measure: newMember },
  { rows: ["keys"], copies: 1, measure: manyKeys },
  { rows: ["list", "cached", "cold"], copies: 1, bytes: 1e6 * randomValues.meanBytes, measure: smallValueReads },
  { rows: ["cold-15k"], copies: 1, bytes: 6e5 * largeValues.meanBytes, peerFactor: 1.3, measure: coldLargeValues },
  { rows: ["cold-cluster"], copies: 3, measure: coldCluster },
];
const readyTimeoutMs = 3_600_000;

export function isLarge(only: string): boolean {
  return only === "large" || only.startsWith("large:");
}

export async function measureLarge(options: LargeOptions): Promise<readonly Line[]> {
  const { gigabytes, servers, directory, loadSeconds, repeats } = options;
  if (!(repeats >= 1)) throw new Error("--repeats must be 1 or more");
  if (gigabytes !== undefined && !(gigabytes > 0)) throw new Error("--size must be a number of gigabytes above 0");
  const bytesOf = ({ bytes = 1e9 }: Scenario): number => (gigabytes === undefined ? bytes : gigabytes * 1e9);
  const selected = select(options.only);
  for (const { scenario } of selected) checkFreeDisk(options, scenario, bytesOf(scenario));
  await buildGoProgram("largeload");
  const lines: Line[] = [];
  for (const { scenario, wants } of selected) {
    const bytes = bytesOf(scenario);
    const flags = ["--quota-backend-bytes", String(Math.ceil(4 * bytes + 8e9))];
    const figures = mapServers(servers, (): Figure[] => []);
    await inTurns(servers, 1, async (command, name) => {
      const report = (figure: Figure): void => {
        figures[name]?.push(figure);
        printFigure(name, figure);
      };
      const server = { name, command, flags, directory, readyTimeoutMs };
      const run = { server, bytes, versions: options.history ? 2 : 1, loadSeconds, repeats, wants, report };
      // What was measured until then is kept: at these sizes a server may well fail.
      await scenario.measure(run).catch((error: unknown) => {
        console.error(`${name} did not finish: ${String(error)}`);
        process.exitCode = 1;
      });
    });
    const distinct = new Map(figures.ours.map((figure) => [figure.name, figure]));
    lines.push(...[...distinct.values()].map((figure) => lineOf(figure, figures)));
  }
  return lines;
}

function select(only: readonly string[]): readonly { readonly scenario: Scenario; wants(row: string): boolean }[] {
  const words = only.flatMap((text) => text.split(/[:,]/).slice(1));
  const known = [
    ...Object.keys(datasets),
    ...oneMemberRows,
    ...clusterRows,
    ...otherScenarios.flatMap(({ rows }) => rows),
  ];
  const unknown = words.find((word) => !known.includes(word));
  if (unknown !== undefined) throw new Error(`no row large:${unknown}; there are ${known.join(", ")}`);
  const namesDataset = words.some((word) => word in datasets);
  const namesRow = words.some((word) => oneMemberRows.includes(word));
  const isNamed = (row: string): boolean => words.length === 0 || words.includes(row);
  const chosen = (all: Readonly<Record<string, Dataset>>): readonly Dataset[] =>
    Object.entries(all).flatMap(([name, data]) => (!namesDataset || words.includes(name) ? [data] : []));
  const wantsCluster = clusterRows.some(isNamed);
  const wantsOneMember = oneMemberRows.some(isNamed) || (namesDataset && !wantsCluster);
  return [
    ...chosen(wantsOneMember ? datasets : {}).map((data) => ({
      scenario: { rows: oneMemberRows, copies: 1, measure: (run: Run) => oneMember(data, run) },
      wants: (row: string) => !namesRow || words.includes(row),
    })),
    ...otherScenarios.filter(({ rows }) => rows.some(isNamed)).map((scenario) => ({ scenario, wants: isNamed })),
    ...chosen(wantsCluster ? clusterDatasets : {}).map((data) => ({
      scenario: {
        rows: clusterRows,
        copies: 4.5,
        peerFactor: 1.3,
        measure: (run: Run) => clusterOperations(data, run),
      },
      wants: isNamed,
    })),
  ];
}

/** Go's database takes twice the size of 2 kB values, and its WAL the size once more. */
function checkFreeDisk(
  { directory, servers }: LargeOptions,
  { copies, peerFactor = 3.2 }: Scenario,
  bytes: number,
): void {
  const { bavail, bsize } = statfsSync(directory);
  const free = (bavail * bsize) / 1e9;
  const needed = copies * ((bytes / 1e9) * ((servers.peer ?? servers.previous) === undefined ? 1.3 : peerFactor) + 1);
  if (free < needed)
    throw new Error(`${directory} has ${free.toFixed(1)} GB free; these rows need ${needed.toFixed(1)}`);
}

/** A row with a limit of its own shows the ratio to that limit, and one with a limit of 0 its count in all repeats. */
function lineOf({ name, unit, ratioMax, valueMax }: Figure, all: PerServer<readonly Figure[]>): Line {
  const values = mapServers(all, (figures) => {
    const repeated = figures.flatMap((figure) => (figure.name === name ? [figure.value] : []));
    if (repeated.length === 0) return { value: Number.NaN };
    return { value: valueMax === 0 ? repeated.reduce((sum, count) => sum + count) : median(repeated) };
  });
  const { value } = values.ours;
  const line = { name, unit, ...columnsOf(values), lessIsBetter: true };
  if (valueMax === undefined) return ratioMax === undefined ? line : { ...line, target: ratioMax };
  const limited = { ...line, name: `${name} (at most ${valueMax})` };
  return valueMax === 0 ? { ...limited, ratio: value, target: 0 } : { ...limited, ratio: value / valueMax, target: 1 };
}
