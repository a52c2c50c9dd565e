/** The rows of `npm run bench -- --only large`; bench/main.ts lists the options. */

import { statfsSync } from "node:fs";
import type { Line } from "../table.js";
import { buildDriver, pods, randomValues } from "./driver.js";
import { type Figure, manyKeys, newMember, oneMember, type Run, threeMembers } from "./scenarios.js";

export interface LargeOptions {
  readonly ours: readonly string[];
  /** Undefined: ours alone. */
  readonly peer: readonly string[] | undefined;
  /** `large`, or `large:` and a row or a dataset. */
  readonly only: readonly string[];
  readonly gigabytes: number;
  readonly history: boolean;
  readonly loadSeconds: number;
  readonly directory: string;
}

const datasets = { pods, random: randomValues };
const oneMemberRows = ["size", "load", "memory", "restart", "compaction"];
const otherRows = [
  { row: "catch-up", members: 3, measure: threeMembers },
  { row: "new-member", members: 4, measure: newMember },
  { row: "keys", members: 1, measure: manyKeys },
];
const readyTimeoutMs = 3_600_000;

export function isLarge(only: string): boolean {
  return only === "large" || only.startsWith("large:");
}

export async function measureLarge(options: LargeOptions): Promise<readonly Line[]> {
  if (!(options.gigabytes > 0)) throw new Error("--size must be a number of gigabytes above 0");
  const { scenarios, wants } = select(options.only);
  checkFreeDisk(options, Math.max(...scenarios.map(({ members }) => members)));
  await buildDriver();
  const bytes = options.gigabytes * 1e9;
  const flags = ["--quota-backend-bytes", String(Math.ceil(4 * bytes + 8e9))];
  const lines: Line[] = [];
  for (const { measure } of scenarios) {
    const figures = { ours: [] as Figure[], peer: [] as Figure[] };
    for (const name of ["ours", "peer"] as const) {
      const command = options[name];
      if (command === undefined) continue;
      const report = (figure: Figure): void => {
        figures[name].push(figure);
        console.error(`${name}, ${figure.name}: ${figure.value.toFixed(2)} ${figure.unit}`);
      };
      const server = { name, command, flags, directory: options.directory, readyTimeoutMs };
      const run = { server, bytes, versions: options.history ? 2 : 1, loadSeconds: options.loadSeconds, wants, report };
      // What was measured until then is kept: at these sizes a server may well fail.
      await measure(run).catch((error: unknown) => {
        console.error(`${name} did not finish: ${String(error)}`);
        process.exitCode = 1;
      });
    }
    const peerValues = new Map(figures.peer.map(({ name, value }) => [name, value]));
    lines.push(...figures.ours.map((figure) => lineOf(figure, peerValues.get(figure.name) ?? Number.NaN)));
  }
  return lines;
}

function select(only: readonly string[]): {
  readonly scenarios: readonly { readonly members: number; measure(run: Run): Promise<void> }[];
  wants(row: string): boolean;
} {
  const words = only.flatMap((text) => text.split(/[:,]/).slice(1));
  const known = [...Object.keys(datasets), ...oneMemberRows, ...otherRows.map(({ row }) => row)];
  const unknown = words.find((word) => !known.includes(word));
  if (unknown !== undefined) throw new Error(`no row large:${unknown}; there are ${known.join(", ")}`);
  const namesDataset = words.some((word) => word in datasets);
  const namesRow = words.some((word) => oneMemberRows.includes(word));
  const chosen = Object.entries(datasets).filter(([name]) =>
    namesDataset ? words.includes(name) : namesRow || words.length === 0,
  );
  const scenarios = [
    ...chosen.map(([, data]) => ({ members: 1, measure: (run: Run) => oneMember(data, run) })),
    ...otherRows.filter(({ row }) => words.length === 0 || words.includes(row)),
  ];
  return { scenarios, wants: (row) => !namesRow || words.includes(row) };
}

/** Go's database takes twice the size of 2 kB values, and its WAL the size once more. */
function checkFreeDisk({ directory, gigabytes, peer }: LargeOptions, members: number): void {
  const { bavail, bsize } = statfsSync(directory);
  const free = (bavail * bsize) / 1e9;
  const needed = members * (gigabytes * (peer === undefined ? 1.3 : 3.2) + 1);
  if (free < needed)
    throw new Error(`${directory} has ${free.toFixed(1)} GB free; these rows need ${needed.toFixed(1)}`);
}

/** A row with a limit of its own shows the ratio to that limit, and one with a limit of 0 its count. */
function lineOf({ name, unit, value, ratioMax, valueMax }: Figure, peer: number): Line {
  const line = { name, unit, ours: { value }, peer: { value: peer }, ratio: value / peer, lessIsBetter: true };
  if (valueMax === undefined)
    return ratioMax === undefined || Number.isNaN(peer) ? line : { ...line, target: ratioMax };
  const limited = { ...line, name: `${name} (at most ${valueMax})` };
  return valueMax === 0 ? { ...limited, ratio: value, target: 0 } : { ...limited, ratio: value / valueMax, target: 1 };
}
