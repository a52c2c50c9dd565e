/** A follower that missed a little of a large database gets those entries from the leader's WAL. */

import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect } from "vitest";
import { cutsItsLog, write } from "./catch-up.js";
import { Cluster, type Kind } from "./cluster.js";

/** The leader has restarted since, so it knows of those entries only what is on its disk. */
export async function catchUpFromWal(followerKind: Kind): Promise<void> {
  const cluster = await Cluster.start({ kinds: ["ours", "ours", followerKind], flags: cutsItsLog });
  try {
    const [first, , behind] = cluster.members;
    if (first === undefined || behind === undefined) throw new Error("no such member");
    await cluster.moveLeader(first);
    for (let i = 0; i < 6; i++) await first.client.kv.put(`large${i}`, randomBytes(1_000_000));
    await cluster.caughtUp();
    await behind.process.stop({ force: true });
    await Promise.all(["a", "b", "c"].map((prefix) => write(first, prefix, 100)));
    await first.process.stop();
    await first.process.boot();
    await cluster.moveLeader(first);
    await behind.process.boot();
    expect(new Set((await cluster.hashes()).map(({ hash }) => hash)).size).toBe(1);
    const log = readFileSync(first.process.logFile, "utf8");
    expect(log).toContain("sending entries from the write-ahead log");
    expect(log).not.toContain("sending database snapshot");
  } finally {
    await cluster.close();
  }
}
