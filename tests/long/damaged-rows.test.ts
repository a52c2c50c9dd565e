/** A byte of a value changes in the database file: it is never served, copied or backed up, and the others carry on. */

import { spawnSync } from "node:child_process";
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { Cluster, type ClusterMember, until } from "../../harness/cluster/cluster.js";

const dataLoss = { code: 15, message: expect.stringContaining("corrupt cluster") };
const value = "the value that will be damaged";

let cluster: Cluster;

afterEach(() => cluster.close());

async function start(size: number, flags: readonly string[] = []): Promise<void> {
  cluster = await Cluster.start({ kinds: Array.from({ length: size }, () => "ours"), flags });
  const { kv } = cluster.members[0]!.client;
  await kv.put("good", "intact");
  await kv.put("victim", value);
  await cluster.caughtUp();
  // This waits until the rows are in the file.
  for (const { client } of cluster.members) await client.maintenance.hash();
}

/** A member reads recent rows from memory; after a restart it reads them from the file. */
async function restart({ process }: ClusterMember): Promise<void> {
  await process.stop();
  await process.boot();
}

/** Flips a bit in every copy of the value, in place. Returns the file's path. */
function flipBit({ process }: ClusterMember): string {
  const member = join(process.dataDirectory, "member");
  const path = join(member, readFileSync(join(member, "CURRENT"), "utf8").trim().replace(/ .*/, ""), "data.mdb");
  const bytes = readFileSync(path);
  expect(bytes.includes(value)).toBe(true);
  const fd = openSync(path, "r+");
  for (let at = bytes.indexOf(value); at >= 0; at = bytes.indexOf(value, at + 1)) {
    writeSync(fd, Uint8Array.of(bytes[at]! ^ 0x20), 0, 1, at);
  }
  closeSync(fd);
  return path;
}

function etcdutl(...args: string[]): { status: number | null; output: string } {
  const program = join(import.meta.dirname, "../../bin/etcdutl");
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...args], { encoding: "utf8" });
  return { status, output: stdout + stderr };
}

async function drain(stream: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of stream);
}

async function valueAt({ client }: ClusterMember, key: string): Promise<string> {
  return Buffer.from((await client.kv.get(key)).kvs[0]!.value).toString();
}

test("the offline tools refuse a damaged member, and the healthy members start", async () => {
  await start(3);
  const [first, victim, third] = cluster.members as [ClusterMember, ClusterMember, ClusterMember];
  await Promise.all(cluster.members.map(({ process }) => process.stop()));
  const directory = ["--data-dir", victim.process.dataDirectory];
  expect(etcdutl("verify", ...directory)).toEqual({ status: 0, output: expect.stringMatching(/\d+ rows match/) });
  const path = flipBit(victim);

  const finding = `database file ${path} is damaged: the row of revision 3.0 does not match its checksum`;
  for (const tool of ["defrag", "convert"]) {
    expect(etcdutl(tool, ...directory)).toEqual({ status: 1, output: expect.stringContaining(finding) });
  }
  expect(etcdutl("verify", ...directory)).toEqual({ status: 1, output: expect.stringContaining('(key "victim")') });
  await Promise.all([first.process.boot(), third.process.boot()]);
  expect(await valueAt(first, "victim")).toBe(value);

  // New checksums do not get wrong data past the majority.
  expect(etcdutl("verify", "--accept-damage", ...directory).status).toBe(0);
  await victim.process.boot();
  expect(await valueAt(victim, "victim")).toBe(value);
});

test("a running leader sends no damaged snapshot: it is quarantined, and a healthy member catches the follower up", async () => {
  await start(3, ["--snapshot-count", "5", "--snapshot-catchup-entries", "1"]);
  const [victim, healthy, behind] = cluster.members as [ClusterMember, ClusterMember, ClusterMember];
  await restart(victim);
  await cluster.moveLeader(victim);
  await behind.process.stop();
  // The log in memory is cut after 100 entries at the earliest.
  await Promise.all(Array.from({ length: 150 }, (_, i) => healthy.client.kv.put(`filler${i}`, "x")));
  const watcher = victim.client.watch("after");
  await watcher.created;
  await until("a cut log", 20_000, async () => {
    await healthy.client.kv.put("filler", "x");
    const { body = "" } = (await victim.process.get("/metrics")) ?? {};
    return /^etcd_debugging_snap_save_total_duration_seconds_count ([3-9]|\d\d)/m.test(body) || undefined;
  });
  flipBit(victim);
  await behind.process.boot();

  expect(await valueAt(behind, "victim")).toBe(value);
  expect(await cluster.leader()).not.toBe(victim);
  await healthy.client.kv.put("after", "damage");
  expect(await until("the repair", 30_000, () => valueAt(victim, "victim").catch(() => undefined))).toBe(value);
  expect((await watcher.events().next()).done).toBe(false);
});

test.each<[string, (member: ClusterMember) => Promise<unknown>]>([
  ["a get", ({ client }) => client.kv.get("victim")],
  ["a range", ({ client }) => client.kv.get("", { prefix: true })],
  [
    "a watch",
    ({ client }) => new Promise((_, onInterrupted) => client.watch("victim", { startRevision: 1, onInterrupted })),
  ],
  ["a snapshot", ({ client }) => drain(client.maintenance.snapshot())],
  ["a defragmentation", ({ client }) => client.maintenance.defragment()],
])("the only member fails %s that meets the row, raises the alarm and serves the other rows", async (_name, read) => {
  await start(1);
  const member = cluster.members[0]!;
  await restart(member);
  flipBit(member);
  await expect(read(member)).rejects.toMatchObject(dataLoss);
  await until("the alarm", 20_000, async () => (await member.client.maintenance.alarmList()).alarms[0]);
  expect(await valueAt(member, "good")).toBe("intact");
  await expect(member.client.kv.get("victim")).rejects.toMatchObject(dataLoss);
  expect((await member.process.get("/metrics"))?.body).toContain("\netcd_ts_quarantined 1\n");
});

test("the only member records the damage before it exits for a write that meets the row", async () => {
  await start(1);
  const member = cluster.members[0]!;
  await restart(member);
  const path = flipBit(member);
  await member.process.post("/v3/kv/put", JSON.stringify({ key: btoa("victim"), prev_kv: true }));
  await member.process.ended();
  expect(JSON.parse(readFileSync(join(path, "../STATE"), "utf8").split("\n")[0])).toMatchObject({ state: "damaged" });
});

test("a compaction that meets the row is given up; the operator can accept the damage", async () => {
  await start(1);
  const member = cluster.members[0]!;
  await restart(member);
  flipBit(member);
  await member.client.kv.compact(3);
  await until("the alarm", 20_000, async () => (await member.client.maintenance.alarmList()).alarms[0]);
  expect(await valueAt(member, "good")).toBe("intact");

  await member.process.stop();
  expect(etcdutl("verify", "--accept-damage", "--data-dir", member.process.dataDirectory).status).toBe(0);
  await member.process.boot();
  await expect(member.client.kv.get("good")).rejects.toMatchObject(dataLoss);
  await member.client.maintenance.alarmDisarm(member.id, "CORRUPT");
  expect(await valueAt(member, "victim")).toBe(value.replace("t", "T"));
});

test("the scrubber finds a row that nobody reads", async () => {
  await start(1, ["--scrub-interval", "50ms"]);
  const member = cluster.members[0]!;
  await restart(member);
  const metric = async (pattern: RegExp) =>
    pattern.test((await member.process.get("/metrics"))?.body ?? "") || undefined;
  await until("a pass", 20_000, () => metric(/^etcd_ts_scrub_last_completed_timestamp_seconds [1-9]/m));
  expect(await metric(/^etcd_ts_scrubbed_bytes_total [1-9]/m)).toBe(true);
  flipBit(member);
  await until("the finding", 20_000, () => metric(/^etcd_ts_checksum_failures_total [1-9]/m));
  expect((await member.process.get("/health?exclude=CORRUPT"))?.body).toContain("DATA CORRUPT");
});
