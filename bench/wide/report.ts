/** The table of the wide benchmark, and which of its targets are missed. */

import type { PerServer } from "../servers.js";
import type { Usage } from "./meter.js";
import { type Group, type Row, titleOf } from "./row.js";

/** The medians of a row. One with a single input has no `small`. */
export interface Result {
  readonly row: Pick<Row, "group" | "name" | "targets">;
  readonly small?: PerServer<Usage> | undefined;
  readonly large: PerServer<Usage>;
}

export interface Report {
  readonly text: string;
  readonly isMet: boolean;
}

const cpuRatioMax = 2;
const serverMeanMax = 0.5;
const startRatioMax = 2;
/** Linear growth is 10. Sorting, the caches of the processor and noise add to that, and quadratic growth is 100. */
const growthMax = 15;
/** Two equal costs differ by this much between runs. */
const noise = 1.15;
const serverGroups: readonly Group[] = ["grpc", "json"];

/** `emptyNodeMs` is the wall time of an empty Node program. */
export function report(results: readonly Result[], emptyNodeMs: number): Report {
  const sorted = results.toSorted((a, b) => ratioOf(b.large) - ratioOf(a.large));
  const misses = sorted.map((result) => missesOf(result, results, emptyNodeMs));
  const titles = ["Row", "CPU ms", "Go", "÷ Go", "Small: ÷ Go", "Growth", "Go's", "Wall ms", "Go", "Peak MB", "Go"];
  const hasPrevious = results.some(({ large }) => large.previous !== undefined);
  const rows = sorted.map((result, i) => [
    ...cellsOf(result),
    ...(hasPrevious ? [figure(result.large.previous?.cpuMs), figure(ratioOf(result.large, "cpuMs", "previous"))] : []),
    misses[i]?.join(", ") ?? "",
  ]);
  const groups = [...new Set(results.map(({ row }) => row.group))];
  const serverMean = meanOf(results, serverGroups, "peer");
  const means = (label: string, of: readonly Group[]): string =>
    `- ${label}: ${figure(meanOf(results, of, "peer")) || "-"}` +
    (hasPrevious ? `; ÷ previous: ${figure(meanOf(results, of, "previous"))}` : "");
  const lines = [
    markdownTable([...titles, ...(hasPrevious ? ["Previous", "÷ previous"] : []), "Missed"], rows),
    "\nGeometric means of CPU time ÷ Go, with the large inputs:\n",
    means(`the server's rows (grpc and json; at most ${serverMeanMax})`, serverGroups),
    ...groups.map((group) => means(group, [group])),
    `\nAn empty Node program takes ${figure(emptyNodeMs)} ms.`,
  ];
  return { text: lines.join("\n"), isMet: misses.flat().length === 0 && !(serverMean > serverMeanMax) };
}

/** Not a number if the other side was not measured, so that it exceeds no target. */
function ratioOf(
  usages: PerServer<Usage> | undefined,
  of: keyof Usage = "cpuMs",
  to: "peer" | "previous" = "peer",
): number {
  return (usages?.ours[of] ?? Number.NaN) / (usages?.[to]?.[of] ?? Number.NaN);
}

function growthOf({ small, large }: Result, side: "ours" | "peer"): number {
  return (large[side]?.cpuMs ?? Number.NaN) / (small?.[side]?.cpuMs ?? Number.NaN);
}

function meanOf(results: readonly Result[], groups: readonly Group[], to: "peer" | "previous"): number {
  const ratios = results
    .filter(({ row }) => groups.includes(row.group))
    .map(({ large }) => ratioOf(large, "cpuMs", to))
    .filter((ratio) => !Number.isNaN(ratio));
  return Math.exp(ratios.reduce((sum, ratio) => sum + Math.log(ratio), 0) / ratios.length);
}

function missesOf(result: Result, all: readonly Result[], emptyNodeMs: number): string[] {
  const { row, large } = result;
  const { cpu = cpuRatioMax, wall = Number.NaN, memory = Number.NaN, noMoreThan, isStart } = row.targets ?? {};
  if (isStart) return large.ours.wallMs > startRatioMax * emptyNodeMs ? [`wall ≤ ${startRatioMax} × empty Node`] : [];
  const other = all.find((each) => each.row.group === row.group && each.row.name === noMoreThan);
  const checks: readonly (readonly [isMissed: boolean, target: string])[] = [
    [ratioOf(large) > cpu, `CPU ≤ ${cpu}`],
    [ratioOf(large, "wallMs") > wall, `wall ≤ ${wall}`],
    [ratioOf(large, "peakBytes") > memory, `memory ≤ ${memory}`],
    [growthOf(result, "ours") > growthMax, `growth ≤ ${growthMax}`],
    [other !== undefined && large.ours.cpuMs > noise * other.large.ours.cpuMs, `CPU ≤ that of "${noMoreThan}"`],
  ];
  return checks.flatMap(([isMissed, target]) => (isMissed ? [target] : []));
}

function cellsOf(result: Result): string[] {
  const { ours, peer } = result.large;
  const ofTool = ours.peakBytes === undefined ? [] : [ours.wallMs, peer?.wallMs, ...[ours, peer].map(megabytesOf)];
  const figures = [
    ...[ours.cpuMs, peer?.cpuMs, ratioOf(result.large), ratioOf(result.small)],
    ...[growthOf(result, "ours"), growthOf(result, "peer")],
    ...Array.from({ length: 4 }, (_, i) => ofTool[i]),
  ];
  return [titleOf(result.row), ...figures.map(figure)];
}

function megabytesOf(usage: Usage | undefined): number {
  return (usage?.peakBytes ?? Number.NaN) / 1e6;
}

export function figure(value: number | undefined): string {
  if (value === undefined || Number.isNaN(value)) return "";
  return value.toFixed(value >= 100 ? 0 : value >= 10 ? 1 : 2);
}

/** The columns are aligned, so that it can also be read as text. The first and the last are words, the others numbers. */
function markdownTable(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = titles.map((title, i) => Math.max(3, title.length, ...rows.map((row) => row[i]?.length ?? 0)));
  const isWords = (i: number): boolean => i === 0 || i === titles.length - 1;
  const rule = widths.map((width, i) => (isWords(i) ? "" : ":").padStart(width, "-"));
  const aligned = (cell: string, i: number): string => cell[isWords(i) ? "padEnd" : "padStart"](widths[i] ?? 0);
  return [titles, rule, ...rows].map((row) => `| ${row.map(aligned).join(" | ")} |`).join("\n");
}
