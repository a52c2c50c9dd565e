/** The story of a member that was away for too long. */

import { readFileSync } from "node:fs";
import { expect } from "vitest";
import { Cluster, type ClusterMember, type Kind } from "./cluster.js";

/** And says so. */
export const cutsItsLog: readonly string[] = [
  ...["--snapshot-count", "50", "--snapshot-catchup-entries", "20"],
  ...["--log-level", "info"],
];

export async function write({ client }: ClusterMember, prefix: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await client.kv.put(`${prefix}${i % 40}`, `${i}-${"x".repeat(500)}`);
}

/** Stops a member, writes past the log, restarts it, and compares. The first member leads. */
export async function catchUp(kinds: readonly Kind[], lagging: number): Promise<void> {
  const cluster = await Cluster.start({ kinds, flags: cutsItsLog });
  const areAlike = async (): Promise<boolean> => new Set((await cluster.hashes()).map(({ hash }) => hash)).size === 1;
  try {
    const [first] = cluster.members;
    const behind = cluster.members[lagging];
    if (first === undefined || behind === undefined) throw new Error("no such member");
    await cluster.moveLeader(first);
    await write(first, "a", 30);
    await behind.client.kv.put("watched", "before");
    await behind.process.stop({ force: true });
    await write(first, "b", 300);
    await first.client.kv.put("watched", "meanwhile");
    await behind.process.boot();
    await first.client.kv.put("watched", "after");
    expect(await areAlike()).toBe(true);
    expect(await firstValues(behind, "watched", 3)).toEqual(["before", "meanwhile", "after"]);
    expect(readFileSync(behind.process.logFile, "utf8")).toMatch(/applied snapshot/);
    const areOurs = first.kind === "ours" && behind.kind === "ours";
    expect(readFileSync(first.process.logFile, "utf8").includes("vnd.etcd-ts.rows")).toBe(areOurs);
    // It is a member like any other afterwards, also after another restart.
    await behind.process.stop();
    await write(first, "c", 10);
    await behind.process.boot();
    await behind.client.kv.put("last", "word");
    expect(await areAlike()).toBe(true);
  } finally {
    await cluster.close();
  }
}

/** What a key has held since the first revision. */
async function firstValues({ client }: ClusterMember, key: string, count: number): Promise<readonly string[]> {
  const values: string[] = [];
  for await (const { events } of client.watch(key, { startRevision: 1 })) {
    for (const { kv } of events) values.push(Buffer.from(kv?.value ?? []).toString());
    if (values.length >= count) break;
  }
  return values;
}
