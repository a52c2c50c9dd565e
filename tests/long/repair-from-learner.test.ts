/** The only voter has lost its database, and a learner has the only other copy. */

import { readFileSync, rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { Cluster, until } from "../../harness/cluster/cluster.js";
import { databaseFile } from "../../harness/data-files/damage.js";

test("the only voter catches up a learner that is behind its last snapshot record, and is repaired from it", async () => {
  const flags = ["--snapshot-count", "10", "--snapshot-catchup-entries", "5"];
  const cluster = await Cluster.start({ kinds: ["ours"], flags });
  onTestFinished(() => cluster.close());
  const [voter] = cluster.members;
  const learner = await cluster.add("ours", { learner: true });
  await voter.client.kv.put("early", "1");
  await cluster.caughtUp();
  await learner.process.stop();
  for (let i = 0; i < 50; i++) await voter.client.kv.put("missed", `${i}`);
  // A commit of the database lets the voter write the snapshot record.
  await voter.client.maintenance.hash();
  await voter.process.stop();
  rmSync(databaseFile(voter.process.dataDirectory));
  await Promise.all([voter, learner].map(({ process }) => process.boot()));
  await until("the repair", 50_000, async () => (await voter.process.get("/readyz"))?.status === 200 || undefined);
  await voter.client.kv.put("missed", "last");
  await cluster.caughtUp();
  for (const { client } of cluster.members) {
    const { kvs } = await client.kv.get("", { prefix: true, serializable: true });
    expect(kvs).toMatchObject([{ version: 1 }, { version: 51 }]);
  }
  expect(readFileSync(voter.process.logFile, "utf8")).not.toContain("is unpromotable");
});
