/** The alarm of one member stops the writes of all. It must say why, and must not be raised in vain. */

import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { ourServer } from "../../harness/checks/comparison.js";
import { Cluster } from "../../harness/cluster/cluster.js";
import { splitCommand } from "../../harness/member.js";

test("a member that exceeds its quota with the writes of another logs that it raises the alarm", async () => {
  const cluster = await Cluster.start({ kinds: ["ours", "ours"] });
  onTestFinished(() => cluster.close());
  const [large, small] = [cluster.members[0]!, cluster.members[1]!];
  await small.process.stop();
  await small.process.boot([...splitCommand(ourServer), "--quota-backend-bytes=100000"]);
  await large.client.kv.put("key", "v".repeat(200_000), { timeoutMs: 60_000 });

  const alarms = async () => (await large.client.maintenance.alarmList()).alarms;
  await expect.poll(alarms, { timeout: 60_000 }).toMatchObject([{ memberId: small.id }]);
  await small.process.stop();
  expect(readFileSync(small.process.logFile, "utf8").match(/exceeded backend quota; raising alarm/g)).toHaveLength(1);
});

test("a follower that catches up faster than it compacts raises no alarm", async () => {
  const cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"] });
  onTestFinished(() => cluster.close());
  const [writer, follower] = [cluster.members[0]!, cluster.members[2]!];
  const { kv, maintenance } = writer.client;
  const options = { timeoutMs: 60_000 };
  // A small database would be sent as a snapshot.
  for (let key = 0; key < 50; key++) await kv.put(`key${key}`, randomBytes(1_000_000), options);
  await follower.process.stop();
  for (let round = 0; round < 30; round++) {
    const { header } = await kv.put("key0", randomBytes(1_000_000), options);
    await kv.compact(header.revision, { ...options, physical: true });
  }
  const flags = ["--quota-backend-bytes=54000000", "--compaction-sleep-interval=100ms"];
  await follower.process.boot([...splitCommand(ourServer), ...flags]);
  const status = () => follower.client.maintenance.status(options);
  await follower.client.kv.get("key1", options);
  await expect.poll(async () => (await status()).dbSize).toBeGreaterThan(54_000_000);
  await expect.poll(async () => (await status()).dbSizeInUse).toBeLessThan(52_000_000);
  expect((await maintenance.alarmList()).alarms).toEqual([]);
});
