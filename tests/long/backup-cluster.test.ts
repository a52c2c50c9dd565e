/** Backups from the members of a cluster: one after another, a learner, and without a quorum. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findRestorePoint, takeBackup } from "@etcd-ts/backup";
import { expect, onTestFinished, test } from "vitest";
import { checkMembersAsSources } from "../../harness/backups/sources.js";
import { restoredStateOf, stateOf } from "../../harness/backups/state.js";
import { Cluster } from "../../harness/cluster/cluster.js";

test("a learner and a member without a quorum are backed up, and say so", () => checkMembersAsSources("ours"));

test("a member that was caught up by a snapshot says what its journal lacks, and journals what follows", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-backup-"));
  const flags = ["--snapshot-count=5", "--snapshot-catchup-entries=2"];
  const cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"], flags });
  onTestFinished(() => cluster.close().then(() => rmSync(directory, { recursive: true })));
  const { client } = await cluster.leader();
  const follower = await cluster.follower();
  const backUp = () => takeBackup(follower.client, directory, { fullIntervalMs: 1e12, keptMs: 0 });
  await backUp();
  await follower.process.stop();
  await client.lease.grant(1000, { id: 1n });
  for (let round = 0; round < 3; round++) await Promise.all(Array.from({ length: 110 }, () => client.kv.put("a", "x")));
  await follower.process.boot();
  await cluster.caughtUp([await cluster.leader(), follower]);
  const { start } = await follower.client.maintenance.journal();
  expect(start.revision).toBe(331);
  await client.lease.grant(2000, { id: 2n });
  await client.kv.put("lock", "held", { lease: 2n });
  const then = await stateOf(client);
  await client.lease.revoke(2n);
  expect((await backUp()).uncertainties).toEqual([{ firstRevision: 1, endRevision: 331, parts: ["leases", "alarms"] }]);
  expect(await restoredStateOf(await findRestorePoint(directory, 332))).toEqual(then);
});
