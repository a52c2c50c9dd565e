/** A repeated idempotency key is not applied again by a leader that has not applied the first attempt since it started. */

import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../harness/cluster/cluster.js";
import { restorableMember } from "../../harness/cluster/restorable-member.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";
import { etcdutl } from "../../harness/programs/tools.js";

const keyed = (key) => ({ metadata: [["idempotency-key", key]] });

/** The later writes put the first one before the last snapshot record of the WAL. */
async function write({ kv }, count = 50) {
  await kv.put("key", "first", keyed("order"));
  await kv.put("key", "later");
  for (let n = 0; n < count; n += 50) await Promise.all(Array.from({ length: 50 }, () => kv.put("other", "")));
}

async function expectRemembered({ kv }) {
  await expect(kv.put("key", "first", keyed("order"))).rejects.toMatchObject({ code: 6 });
  await expect(kv.put("key", "other", keyed("order"))).rejects.toMatchObject({ code: 3 });
  expect(await kv.getText("key")).toBe("later");
  await kv.put("key", "new", keyed("another order"));
  expect(await kv.getText("key")).toBe("new");
}

async function clusterOf(size, ...more) {
  const flags = ["--heartbeat-interval=50", "--election-timeout=500", "--snapshot-count=10", ...more];
  const cluster = await Cluster.start({ kinds: Array(size).fill("ours"), flags });
  onTestFinished(() => cluster.close());
  return cluster;
}

test.each([{}, { "force-new-cluster": "true" }])("after 11,000 writes and a restart with %j", async (flags) => {
  const member = await restorableMember();
  await write(member.client, 11_000);
  await member.stop();
  await member.start(flags);
  await expectRemembered(member.client);
});

test.each(["restore", "salvage"])("after a %s", async (way) => {
  const member = await restorableMember();
  await write(member.client);
  let file = await member.save();
  if (way === "salvage") {
    await member.stop();
    file = `${member.root}/salvaged.db`;
    const { status, output } = etcdutl("salvage", file, "--data-dir", member.dataDir);
    expect({ status, output }).toEqual({ status: 0, output: expect.not.stringContaining("idempotency") });
  }
  await member.restore(file);
  await expectRemembered(member.client);
});

test("after a crash", async () => {
  const { client, process } = await (await clusterOf(1)).leader();
  await write(client, 2000);
  await process.stop("SIGKILL");
  await process.boot();
  await client.kv.get("key");
  await expectRemembered(client);
});

test("at a leader that got the write in a snapshot", async () => {
  const cluster = await clusterOf(3, "--snapshot-catchup-entries=10");
  const [leader, late] = [await cluster.leader(), await cluster.follower()];
  const { memberId } = (await late.client.kv.get("key")).header;
  await late.process.stop();
  await write(leader.client, 2000);
  await late.process.boot();
  await late.client.kv.get("key");
  expect(await (await fetch(`http://${late.process.endpoint}/metrics`)).text()).toMatch(
    /snapshot_receive_success.* 1$/m,
  );
  await leader.client.maintenance.moveLeader(memberId);
  await expectRemembered(late.client);
});

test("after a recovery whose source had the write only in its log", async () => {
  const cluster = await clusterOf(2, "--snapshot-count=10000", "--backend-batch-interval=1h");
  const [lost, source] = [await cluster.leader(), await cluster.follower()];
  await write(source.client, 0);
  await Promise.all([lost.process.stop("SIGKILL"), source.process.stop("SIGKILL")]);
  void source.process.boot().catch(() => {});
  const words = ["recover", `--lost=${lost.process.name}`, "--apply"];
  await expect.poll(async () => (await etcdctl(source.process.endpoint, words)).exit).toBe(0);
  await expectRemembered(source.client);
});
