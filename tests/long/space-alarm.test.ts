/** The alarm of one member stops the writes of all, so that member's log must say why. */

import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../harness/cluster/cluster.js";
import { ourServer } from "../../harness/comparison.js";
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
