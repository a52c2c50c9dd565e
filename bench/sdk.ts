/**
 * Our client beside the npm package `etcd3`, and beside `@grpc/grpc-js` without a client, in turn, against one member of
 * ours. What is measured is what a client does in a second of its own CPU time: how fast the member is, and what
 * else runs on the machine, does not count.
 */

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { Member } from "../harness/member.js";
import { clients, eventCount, key, type Order, rows, value } from "./sdk/worker.js";
import { type Line, median } from "./table.js";

export interface SdkOptions {
  readonly command: readonly string[];
  readonly flags: readonly string[];
  readonly directory: string;
  readonly runs: number;
  readonly seconds: number;
}

const names = Object.keys(clients) as Order["client"][];
const writers = 100;
const target = 5;
/** Rounds before the first that counts: servers run for long, and half a million events pass until the compilers are done. */
const warmUps = 10;

export const sdkRowNames: readonly string[] = Object.keys(rows);

/** Measures one row: a line for each of the others. */
export async function measureSdk(name: string, options: SdkOptions): Promise<Line[]> {
  const member = await Member.start({ ...options, name: "sdk" });
  const failure = new AbortController();
  const processes = names.map((client) => {
    const child = fork(join(import.meta.dirname, "sdk/worker.js"));
    child.once("exit", () => failure.abort(new Error(`the process of ${client} has ended`)));
    return child;
  });
  try {
    const revision = await fill(member.endpoint);
    const order = { row: name, endpoint: member.endpoint, seconds: options.seconds, revision };
    const runs: number[][] = names.map(() => []);
    for (let i = -warmUps; i < options.runs; i++)
      for (const [c, client] of names.entries()) {
        const rate = await runIn(processes[c] as ChildProcess, { ...order, client }, failure.signal);
        if (i >= 0) runs[c]?.push(rate);
      }
    const [ours, ...others] = runs.map(median);
    return names.slice(1).map((peer, i) => lineOf(`${name}, beside ${peer}`, ours, others[i]));
  } finally {
    for (const child of processes) child.kill();
    await member.close();
  }
}

/** Returns how often the row was done in a second of CPU time. */
async function runIn(child: ChildProcess, order: Order, signal: AbortSignal): Promise<number> {
  child.send(order);
  const [rate] = await once(child, "message", { signal });
  return rate as number;
}

/** Returns the revision of the first event. */
async function fill(endpoint: string): Promise<number> {
  const client = new EtcdClient({ endpoints: [endpoint] });
  const { header } = await client.kv.put(key, value);
  for (let i = 0; i < eventCount; i += writers)
    await Promise.all(Array.from({ length: writers }, (_, n) => client.kv.put(`sdk/events/${i + n}`, value)));
  client.close();
  return header.revision + 1;
}

function lineOf(name: string, ours: number | undefined, peer: number | undefined): Line {
  if (ours === undefined || peer === undefined) throw new Error("a client was not measured");
  const figures = { ours: { value: ours }, peer: { value: peer } };
  return { name, unit: "/s", ...figures, ratio: ours / peer, target, lessIsBetter: false };
}
