/** What a row of the wide benchmark is. */

import type { Scale } from "./data.js";
import type { Usage } from "./meter.js";
import type { Site } from "./site.js";

export type Group = "grpc" | "json" | "sdk" | "etcdctl" | "etcdutl" | "proxy" | "downtime";

export interface Sample extends Usage {
  /** What must be the same on every side. */
  readonly result?: unknown;
}

/** One execution of a row on one side. */
export interface Trial {
  readonly site: Site;
  readonly scale: Scale;
  /** No key begins with it yet. */
  readonly prefix: string;
  /** No lease has this id yet, or one of the next million. */
  readonly lease: number;
  /** Measures a running process during `work`. If the work `writes`, that includes the commit which follows it. */
  during(pid: number, work: () => Promise<unknown>, options?: { readonly writes: boolean }): Promise<Sample>;
}

export interface Targets {
  /** The most that our CPU time may be, divided by Go's. The default is 2. */
  readonly cpu?: number;
  readonly wall?: number;
  readonly memory?: number;
  /** The name of a row that must not take less of our CPU time. */
  readonly noMoreThan?: string;
  /** The row has only one input and is mostly a program's start. It may take twice the time of an empty Node program. */
  readonly isStart?: boolean;
}

export interface Row {
  readonly group: Group;
  readonly name: string;
  readonly targets?: Targets | undefined;
  /** Prepares the work, measures it, and checks its result. */
  measure(trial: Trial): Promise<Sample>;
}

export function titleOf({ group, name }: Pick<Row, "group" | "name">): string {
  return `${group}: ${name}`;
}

/** Calls `call` with each number below `count`, from concurrent callers. */
export async function each(count: number, callers: number, call: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: callers }, caller));
}

/** Spreads calls over `count` records, as `wideload` does. */
export function scattered(call: number, count: number): number {
  return (call * 7919) % count;
}

/** The concurrent callers of the rows that make many small calls. */
export const callers = 16;
