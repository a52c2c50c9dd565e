/** A watcher that was current gets the events of a large revision, although a compaction follows at once. */

import { afterAll, beforeAll, expect, test } from "vitest";
import { Cluster } from "../../harness/cluster/cluster.js";

const keyCount = 20_000;
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"], flags: ["--max-txn-ops=1000"] });
});

afterAll(() => cluster.close());

test("the watchers of all members get 20,000 deletions with their previous values, and the hashes agree", async () => {
  const { client } = await cluster.leader();
  for (let first = 0; first < keyCount; first += 500) {
    await Promise.all(Array.from({ length: 500 }, (_, i) => client.kv.put(`/jobs/${first + i}`, "job")));
  }
  await cluster.caughtUp();
  const watchers = cluster.members.map((member) => member.client.watch("/jobs/", { prefix: true, prevKv: true }));
  await Promise.all(watchers.map(({ created }) => created));
  const counts = watchers.map(async (watcher) => {
    let count = 0;
    for await (const { events } of watcher) {
      count += events.filter(({ prevKv }) => prevKv !== undefined).length;
      if (events.at(-1)?.prevKv === undefined) return count;
    }
    return "ended";
  });
  const deleted = await client.kv.delete("/jobs/", { prefix: true });
  const { header } = await client.kv.put("/jobs/done", "");
  await client.kv.compact(header.revision);
  const old = client.kv.get("/jobs/1", { revision: deleted.header.revision });
  await expect(old).rejects.toThrow("required revision has been compacted");
  expect(await Promise.all(counts)).toEqual([keyCount, keyCount, keyCount]);
  await cluster.caughtUp();
  expect(new Set((await cluster.hashes()).map(({ hash }) => hash)).size).toBe(1);
});
