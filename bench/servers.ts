/** The servers that a row compares, and the order in which they take turns. */

import type { Figures, Line } from "./table.js";

export type ServerName = "ours" | "peer" | "previous";

/** Something of each server. Only ours is always measured. */
export interface PerServer<T> {
  readonly ours: T;
  readonly peer?: T | undefined;
  readonly previous?: T | undefined;
}

/** The program and first arguments of each server. */
export type Commands = PerServer<readonly string[]>;

export function entriesOf<T>(servers: PerServer<T>): readonly (readonly [ServerName, T])[] {
  return (["ours", "peer", "previous"] as const).flatMap((name) => {
    const value = servers[name];
    return value === undefined ? [] : [[name, value] as const];
  });
}

export function mapServers<T, U>(servers: PerServer<T>, map: (value: T, name: ServerName) => U): PerServer<U> {
  const entries = entriesOf(servers).map(([name, value]) => [name, map(value, name)]);
  return Object.fromEntries(entries) as PerServer<U>;
}

/** The order reverses with each run, so that no server is always the one that meets the disk's backlog. */
export async function inTurns<T, U>(
  servers: PerServer<T>,
  runs: number,
  measure: (server: T, name: ServerName) => Promise<U>,
): Promise<PerServer<U[]>> {
  const results = mapServers(servers, (): U[] => []);
  for (let run = 0; run < runs; run++) {
    for (const [name, server] of run % 2 === 0 ? entriesOf(servers) : entriesOf(servers).toReversed()) {
      results[name]?.push(await measure(server, name));
    }
  }
  return results;
}

/** The columns of a line. The ratios are those of `compared`. */
export function columnsOf(
  { ours, peer = { value: Number.NaN }, previous }: PerServer<Figures>,
  compared: "value" | "p50Ms" = "value",
): Pick<Line, "ours" | "peer" | "ratio" | "previous"> {
  const ratioTo = (other: Figures): number => (ours[compared] ?? Number.NaN) / (other[compared] ?? Number.NaN);
  const columns = { ours, peer, ratio: ratioTo(peer) };
  return previous === undefined ? columns : { ...columns, previous: { ...previous, ratio: ratioTo(previous) } };
}

/** Prints a figure at once: the table comes at the end, and a long run may not reach it. */
export function printFigure(server: string, figure: Pick<Line, "name" | "unit"> & { readonly value: number }): void {
  console.error(`${server}, ${figure.name}: ${figure.value.toFixed(2)} ${figure.unit}`.trimEnd());
}
