/** One member of three holds other data than the others: it is found out and repaired. */

import { request } from "node:http";
import { join } from "node:path";
import { BufferedBackend, createNodeEnv, currentDatabase } from "@etcd-ts/server/internal";
import { afterEach, expect, test } from "vitest";
import { Cluster, type ClusterMember, until } from "../../harness/cluster/cluster.js";

let cluster: Cluster | undefined;

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
});

/** Changes the last byte of the newest record in the database of a member that is stopped. */
async function corrupt(member: ClusterMember): Promise<void> {
  const env = createNodeEnv({ logLevel: "error" });
  const directory = await currentDatabase(env.disk, join(member.process.dataDirectory, "member"));
  if (directory === undefined) throw new Error("no database");
  const backend = new BufferedBackend({
    clock: env.clock,
    digest: env.digest,
    database: await env.openDatabase(directory),
    onFailure: (error) => {
      throw error;
    },
  });
  let last: { readonly main: number; readonly sub: number; readonly value: Uint8Array } | undefined;
  backend.scanRecords(0, 0, Number.MAX_SAFE_INTEGER, (main, sub, _tombstone, value) => {
    last = { main, sub, value: value.slice() };
    return true;
  });
  if (last === undefined) throw new Error("no record");
  const { main, sub, value } = last;
  value[value.length - 1] = (value.at(-1) ?? 0) ^ 1;
  backend.putRecord(main, sub, false, value);
  backend.sealEntry(backend.durableIndex, 1);
  await backend.close();
}

async function startWithOneCorrupt(flags: readonly string[]): Promise<ClusterMember> {
  cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"], flags });
  for (let i = 0; i < 20; i++) await cluster.members[0]!.client.kv.put(`key${i}`, `value${i}`);
  await cluster.caughtUp();
  const victim = await cluster.follower();
  await victim.process.stop();
  await corrupt(victim);
  return victim;
}

async function expectRepaired({ client, process }: ClusterMember): Promise<void> {
  await until("the repair", 60_000, async () => {
    return (await process.get("/metrics"))?.body.includes("\netcd_ts_repairs_total 1\n") || undefined;
  });
  expect((await client.kv.get("key19")).kvs[0]?.value).toEqual(new TextEncoder().encode("value19"));
  expect((await client.maintenance.alarmList()).alarms).toEqual([]);
  await client.kv.put("still", "writable");
}

test("it is repaired before it serves when it starts", async () => {
  const victim = await startWithOneCorrupt([]);
  await victim.process.boot();
  expect((await victim.client.kv.get("key19")).kvs[0]?.value).toEqual(new TextEncoder().encode("value19"));
  await expectRepaired(victim);
});

test("started first, it does not keep the others from starting, and is repaired once they outvote it", async () => {
  const victim = await startWithOneCorrupt([]);
  const [second, third] = cluster!.others(victim) as [ClusterMember, ClusterMember];
  await Promise.all([second.process.stop(), third.process.stop()]);
  const victimReady = victim.process.boot();
  await until("its peer port", 30_000, () => fetch(`${victim.peerUrl}/version`).catch(() => undefined));
  await Promise.all([victimReady, second.process.boot()]);
  await third.process.boot();
  await expectRepaired(victim);
});

test("a member gives its peers no hash that depends on how far its compaction has come", async () => {
  cluster = await Cluster.start({ kinds: ["ours"], flags: ["--compaction-sleep-interval", "1h"] });
  const { client, peerUrl } = cluster.members[0]!;
  const askHash = () =>
    new Promise<number | undefined>((resolve, reject) => {
      const options = { method: "GET", headers: { "content-length": 2 }, agent: false };
      request(`${peerUrl}/members/hashkv`, options, (response) => resolve(response.resume().statusCode))
        .on("error", reject)
        .end("{}");
    });
  await client.kv.put("key", "value");
  const { header } = await client.kv.delete("key");
  expect(await askHash()).toBe(200);
  await client.kv.compact(header.revision);
  expect(await askHash()).toBe(400);
});

test("the hashes of a compaction tell the leader which member it is, and no alarm is raised", async () => {
  const gates = ["--feature-gates", "InitialCorruptCheck=false", "--compact-hash-check-time", "200ms"];
  const victim = await startWithOneCorrupt(gates);
  await victim.process.boot();
  const { client } = cluster!.others(victim)[0]!;
  const { header } = await client.kv.put("another", "put");
  await client.kv.compact(header.revision);
  await expectRepaired(victim);
});

test("so does the comparison of all data", async () => {
  const flags = ["--feature-gates", "InitialCorruptCheck=false", "--corrupt-check-time", "200ms"];
  const victim = await startWithOneCorrupt(flags);
  await victim.process.boot();
  await expectRepaired(victim);
});
