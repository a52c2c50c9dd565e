/** A follower that the log cannot catch up any more gets the database. */

import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { catchUp, cutsItsLog, write } from "../../harness/cluster/catch-up.js";
import { Cluster, type ClusterMember, until } from "../../harness/cluster/cluster.js";

test("a member that was away too long is caught up by a snapshot", () => catchUp(["ours", "ours", "ours"], 2));

/**
 * Values of a key from a revision on, until `count` have come. Over the gateway, since the client would take a broken
 * watch up again.
 */
async function watch({ process }: ClusterMember, key: string, startRevision: number, count: number): Promise<string[]> {
  const stop = new AbortController();
  const response = await fetch(`http://${process.endpoint}/v3/watch`, {
    method: "POST",
    body: JSON.stringify({ create_request: { key: btoa(key), start_revision: startRevision } }),
    signal: AbortSignal.any([stop.signal, AbortSignal.timeout(60_000)]),
  });
  const values: string[] = [];
  let text = "";
  const decoder = new TextDecoder();
  for await (const chunk of response.body ?? []) {
    text += decoder.decode(chunk, { stream: true });
    const lines = text.split("\n");
    text = lines.pop() ?? "";
    for (const line of lines) {
      const { result } = JSON.parse(line) as { result?: { events?: { kv: { value?: string } }[] } };
      for (const event of result?.events ?? []) values.push(atob(event.kv.value ?? ""));
    }
    if (values.length >= count) break;
  }
  stop.abort();
  return values;
}

async function expectAlike(cluster: Cluster): Promise<void> {
  expect(new Set((await cluster.hashes()).map(({ hash }) => hash)).size).toBe(1);
}

test("a member that was held up goes on where it was, and so do its watches", async () => {
  // Without pacing each write is an append of its own, so that few fill what may be in flight.
  const cluster = await Cluster.start({
    kinds: ["ours", "ours", "ours"],
    flags: [...cutsItsLog, "--follower-pacing=false"],
  });
  try {
    const [first, , behind] = cluster.members;
    if (first === undefined || behind === undefined) throw new Error("no such member");
    await cluster.moveLeader(first);
    await first.client.kv.put("watched", "before");
    await cluster.caughtUp();
    const watches = Promise.allSettled([watch(behind, "watched", 1, 4), watch(behind, "own", 0, 1)]);
    process.kill(behind.process.pid, "SIGSTOP");
    // More than raft keeps in flight: what the connection has taken is not enough.
    await write(first, "b", 600);
    await first.client.kv.put("watched", "meanwhile");
    await write(first, "c", 100);
    await first.client.kv.put("watched", "and later");
    process.kill(behind.process.pid, "SIGCONT");
    await until("installed snapshot", 60_000, async () =>
      readFileSync(behind.process.logFile, "utf8").includes("applied snapshot") ? true : undefined,
    );
    await behind.client.kv.put("watched", "after");
    await behind.client.kv.put("own", "event");
    expect(await watches).toMatchObject([
      { value: ["before", "meanwhile", "and later", "after"] },
      { value: ["event"] },
    ]);
    await expectAlike(cluster);
  } finally {
    await cluster.close();
  }
});

/** What is in a directory that others than its owner may read, write or enter. */
function openToOthers(directory: string): readonly string[] {
  const paths = ["", ...(readdirSync(directory, { recursive: true }) as string[])];
  return paths.filter((path) => (statSync(join(directory, path)).mode & 0o077) !== 0);
}

test("a member that joins after the log was cut begins with a snapshot, and nobody else may read either's files", async () => {
  const umask = process.umask(0);
  const cluster = await Cluster.start({ kinds: ["ours"], flags: cutsItsLog });
  try {
    const first = cluster.members[0]!;
    await write(first, "a", 300);
    const joining = await cluster.add("ours");
    await expectAlike(cluster);
    expect(readFileSync(joining.process.logFile, "utf8")).toContain("applied snapshot");
    await joining.client.kv.put("from", "the new one");
    expect(await first.client.kv.getText("from")).toBe("the new one");
    for (const member of cluster.members) await member.process.stop();
    expect(cluster.members.map((member) => openToOthers(member.process.dataDirectory))).toEqual([[], []]);
  } finally {
    process.umask(umask);
    await cluster.close();
  }
});
