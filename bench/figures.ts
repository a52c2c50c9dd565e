/** Measurements that start their own members, and give several figures from each run. */

import type { MemberOptions } from "../harness/member.js";
import { type Commands, columnsOf, inTurns, mapServers, printFigure } from "./servers.js";
import { type Line, median } from "./table.js";

export interface RunOptions {
  readonly servers: Commands;
  readonly runs: number;
  readonly directory: string;
}

/** Less is better, except for a rate. */
export type Figure = Pick<Line, "name" | "unit" | "target" | "limit"> & { readonly value: number };
export type Measure = (server: MemberOptions) => Promise<readonly Figure[]>;

/**
 * Measures the servers in turns, and returns a line with the median of each of our figures. Of a count that must be 0 it has
 * the largest instead, so that a loss in a single run shows.
 */
export async function medianLines(
  { servers, runs, directory }: RunOptions,
  measure: Measure,
): Promise<readonly Line[]> {
  const results = await inTurns(servers, runs, async (command, name) => {
    const figures = await measure({ name, command, directory });
    for (const figure of figures) printFigure(name, figure);
    return figures;
  });
  return (results.ours[0] ?? []).map(({ value: _, ...row }): Line => {
    const summarize = row.limit === 0 ? worst : median;
    const summaries = mapServers(results, (each) => ({
      value: summarize(each.flat().flatMap(({ name, value }) => (name === row.name ? [value] : []))),
    }));
    return { ...row, ...columnsOf(summaries), lessIsBetter: row.unit !== "/s" };
  });
}

function worst(values: readonly number[]): number {
  return values.length === 0 ? Number.NaN : Math.max(...values);
}
