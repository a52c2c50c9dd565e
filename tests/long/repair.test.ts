/** One cluster of three is damaged again and again, and is whole each time without an operator. */

import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, truncateSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Cluster, type ClusterMember, until } from "../../harness/cluster/cluster.js";
import { databaseFile, flipBitIn } from "../../harness/data-files/damage.js";

const dataLoss = { code: 15, message: expect.stringContaining("corrupt cluster") };
const value = new Uint8Array(createHash("sha512").update("victim").digest());

let cluster: Cluster;
let [a, b, c] = [] as unknown as [ClusterMember, ClusterMember, ClusterMember];
let lease: bigint;

beforeAll(async () => {
  const flags = ["--snapshot-count", "10", "--snapshot-catchup-entries", "5"];
  cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"], flags });
  [a, b, c] = cluster.members as [ClusterMember, ClusterMember, ClusterMember];
  lease = (await a.client.lease.grant(3600)).id;
  await a.client.kv.put("leased", "key", { lease });
  await a.client.kv.put("victim", value);
  for (let i = 0; i < 15; i++) await a.client.kv.put(`filler${i}`, "x");
});

afterAll(() => cluster.close());

/** A member reads recent rows from memory; after a restart it reads them from the file. */
async function restart({ process, client }: ClusterMember): Promise<void> {
  await client.maintenance.hash();
  await process.stop();
  await process.boot();
}

async function metric({ process }: ClusterMember, name: string): Promise<number> {
  return Number(new RegExp(`^${name} (.*)$`, "m").exec((await process.get("/metrics"))?.body ?? "")?.[1]);
}

async function expectRepaired(member: ClusterMember): Promise<void> {
  await until("the repair", 60_000, async () => (await metric(member, "etcd_ts_repairs_total")) === 1 || undefined);
  await cluster.caughtUp();
  expect(new Uint8Array((await member.client.kv.get("victim")).kvs[0]!.value)).toEqual(value);
  expect(new Set((await cluster.hashes()).map(({ hash }) => hash)).size).toBe(1);
  expect((await member.client.maintenance.alarmList()).alarms).toEqual([]);
  expect((await member.process.get("/readyz"))?.status).toBe(200);
  expect(await metric(member, "etcd_ts_repair_received_bytes_total")).toBeGreaterThan(0);
  expect(await metric(member, "etcd_ts_repair_failures_total")).toBe(0);
}

test("a leader that reads a damaged row interrupts its clients, hands over, and keeps the damaged file", async () => {
  await restart(a);
  await cluster.moveLeader(a);
  const interruptions: unknown[] = [];
  const watcher = a.client.watch("filler1", { onInterrupted: (error) => interruptions.push(error) });
  await watcher.created;
  await a.client.kv.put("filler0", "y");
  const path = flipBitIn(a.process.dataDirectory, value);
  // The client's read is repeated until the member is back.
  expect(new Uint8Array((await a.client.kv.get("victim", { timeoutMs: 60_000 })).kvs[0]!.value)).toEqual(value);
  expect(interruptions[0]).toMatchObject({ code: 14 });
  await b.client.kv.put("filler1", "y");
  expect((await watcher.events().next()).done).toBe(false);
  await watcher.return();
  await expectRepaired(a);
  expect(await cluster.leader()).not.toBe(a);
  expect(existsSync(path.replace("/member/", "/member/damaged/"))).toBe(true);
  const sent = await Promise.all([b, c].map((member) => metric(member, "etcd_ts_repair_sent_bytes_total")));
  expect(sent[0]! + sent[1]!).toBe(await metric(a, "etcd_ts_repair_received_bytes_total"));
});

test("damage that an entry meets halts apply and is not the entry's result", async () => {
  await restart(a);
  await cluster.moveLeader(b);
  flipBitIn(a.process.dataDirectory, value);
  await b.client.kv.put("victim", "", { ignoreValue: true });
  await expectRepaired(a);
  expect(readdirSync(join(a.process.dataDirectory, "member/damaged"))).toHaveLength(1);
});

test("two members that were killed and lost their databases are repaired from the third", async () => {
  await Promise.all(cluster.members.map(({ process }) => process.stop({ force: true })));
  truncateSync(databaseFile(b.process.dataDirectory), 5000);
  rmSync(dirname(databaseFile(c.process.dataDirectory)), { recursive: true });
  await Promise.all(cluster.members.map(({ process }) => process.boot()));
  await expectRepaired(b);
  await expectRepaired(c);
});

test("two members without databases catch up a third that is behind their last snapshot record", async () => {
  await a.process.stop();
  for (let i = 0; i < 50; i++) await b.client.kv.put("missed", `${i}`, { timeoutMs: 60_000 });
  await Promise.all([b, c].map(({ process }) => process.stop()));
  for (const { process } of [b, c]) rmSync(databaseFile(process.dataDirectory));
  await Promise.all(cluster.members.map(({ process }) => process.boot()));
  await expectRepaired(b);
  await expectRepaired(c);
  expect((await a.client.kv.get("missed")).kvs).toMatchObject([{ version: 50 }]);
});

test("a repaired member has the lease, and its watchers see the lease end", async () => {
  const { header } = await c.client.lease.revoke(lease);
  for await (const { events } of c.client.watch("leased", { startRevision: header.revision })) {
    if (events.length === 0) continue;
    expect(events).toMatchObject([{ kv: { modRevision: header.revision, version: 0 } }]);
    break;
  }
});

test("the routes refuse other clusters, strangers and copies that nobody asked for", async () => {
  const { header } = await a.client.maintenance.status();
  const post = async (route: string, headers: Record<string, string>) => {
    const valid = {
      "x-etcd-cluster-id": header.clusterId.toString(16),
      "x-server-version": "3.7.0",
      "x-min-cluster-version": "3.0.0",
      "x-server-from": b.id.toString(16),
      "x-raft-to": a.id.toString(16),
      "x-repair-token": "0".repeat(32),
      "x-repair-index": "1",
    };
    const init = { method: "POST", headers: { ...valid, ...headers } };
    return (await fetch(`${a.peerUrl}/members/repair/${route}`, init)).status;
  };
  for (const route of ["request", "copy", "outvoted"]) {
    expect(await post(route, { "x-etcd-cluster-id": "1" })).toBe(412);
    expect(await post(route, { "x-raft-to": "1" })).toBe(412);
    expect(await post(route, { "x-server-from": "1" })).toBe(403);
    expect(await post(route, { origin: "http://localhost" })).toBe(403);
  }
  expect(await post("request", { "x-repair-index": "-1" })).toBe(400);
  expect(await post("outvoted", {})).toBe(400);
  expect(await post("copy", {})).toBe(403);
  expect(await metric(a, "etcd_ts_quarantined")).toBe(0);
});

test("when every member is damaged, they raise the alarm and name the backup recipe", async () => {
  for (const member of cluster.members) await restart(member);
  for (const { process } of cluster.members) flipBitIn(process.dataDirectory, value);
  await expect(a.client.kv.get("victim", { serializable: true, timeoutMs: 60_000 })).rejects.toMatchObject(dataLoss);
  await until("the alarm", 60_000, async () => {
    return (await a.client.maintenance.alarmList().catch(() => undefined))?.alarms[0];
  });
  await until("the finding", 60_000, async () => (await metric(a, "etcd_ts_repair_blocked")) === 1 || undefined);
  expect((await a.client.kv.get("filler14", { serializable: true, countOnly: true })).count).toBe(1);
  await expect(a.client.kv.get("victim", { serializable: true })).rejects.toMatchObject(dataLoss);
  expect((await a.process.get("/readyz"))?.body).toContain("[-]data_corruption failed");
  expect(readFileSync(a.process.logFile, "utf8")).toMatch(
    /no other member has intact data; .* save what is intact .*etcdutl salvage.* or a backup/,
  );
});
