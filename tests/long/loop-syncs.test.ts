/** A member with peers never syncs on its event loop. The syncs are counted by a preloaded library, which needs gcc. */

import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Cluster, until } from "../../harness/cluster/cluster.js";

const logOf = ({ process }) => readFileSync(process.logFile, "utf8");
const logged = (member, text) => until(text, 60_000, async () => logOf(member).includes(text) || undefined);

test("no sync is on the event loop, from founding to stopping, whatever the members do", async () => {
  const flags = ["--log-level=info", "--snapshot-count=50", "--snapshot-catchup-entries=5"];
  const cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"], faultyDisks: true, flags });
  onTestFinished(() => cluster.close());
  const leader = await cluster.leader();
  const [lagging, damaged] = cluster.others(leader);
  const { kv, maintenance } = leader.client;

  await lagging.process.stop();
  for (let i = 0; i < 200; i++) await kv.put(`small/${i}`, "x");
  await lagging.process.boot();
  await logged(lagging, "applied snapshot");
  await logged(await cluster.add("ours", { learner: true }), "applied snapshot");

  await damaged.process.stop();
  const directory = join(damaged.process.dataDirectory, "member");
  for (const name of readdirSync(directory)) if (name.startsWith("lmdb-")) rmSync(join(directory, name, "data.mdb"));
  await damaged.process.boot();
  await logged(damaged, "installing the copy of the database");

  // Enough for a second WAL segment and an index checkpoint.
  const value = randomBytes(1 << 20);
  for (let i = 0; i < 66; i++) await kv.put(`large/${i % 40}`, value);
  await logged(leader, "wrote the index checkpoint");
  await kv.compact((await kv.put("a", "1")).header.revision, { physical: true });
  await maintenance.defragment();
  await maintenance.defragment();

  for (const { process } of cluster.members) await process.stop();
  expect(cluster.members.map(({ disk }) => disk.loopSyncs())).toEqual([[], [], [], []]);
});

test("a member syncs on the event loop only until it gets a peer", async () => {
  const cluster = await Cluster.start({ kinds: ["ours"], faultyDisks: true });
  onTestFinished(() => cluster.close());
  const [first] = cluster.members;
  await first.client.kv.put("a", "1");
  const second = await cluster.add("ours", { learner: true });
  const whileAlone = first.disk.loopSyncs();
  expect(whileAlone).toContainEqual(expect.stringMatching(/data\.mdb$/));
  expect(whileAlone).toContainEqual(expect.stringMatching(/\.wal$/));
  for (let i = 0; i < 20; i++) await first.client.kv.put("a", "2");
  await second.process.stop();
  await first.process.stop();
  expect([first.disk.loopSyncs(), second.disk.loopSyncs()]).toEqual([whileAlone, []]);
});
