/** What clients and tools see of a quarantined member. Go's client is in tests/interop/quarantined-clients.test.ts. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { connect, EtcdClient } from "@etcd-ts/client";
import { GrpcChannel } from "@etcd-ts/grpc";
import { afterEach, expect, test } from "vitest";
import { commands, until } from "../../harness/cluster/cluster.js";
import { damagedKey, damagedValue, startDamagedCluster } from "../../harness/data-files/damaged-cluster.js";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

const closers: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

function etcdctl(...args: string[]): Promise<string> {
  return new Promise((resolve) => {
    const program = [join(repository, "bin/etcdctl"), "--command-timeout=60s", ...args];
    execFile(process.execPath, program, (_error, stdout, stderr) => resolve(stdout + stderr));
  });
}

test("a member refuses gRPC until it is repaired, and browsers and our tools still learn why", async () => {
  const cluster = await startDamagedCluster({ peers: "ours", isSecure: true });
  closers.push(cluster.close);
  const [victim, ...peers] = cluster.members;
  // Without its peers it cannot be repaired.
  for (const peer of peers) await peer.stop({ force: true });
  const client = new EtcdClient({ endpoints: [cluster.urls[0]], tls: { caFile: cluster.caFile }, timeoutMs: 0 });
  closers.push(() => client.close());
  const read = client.kv.get(damagedKey, { serializable: true });
  await until("the quarantine", 30_000, async () => {
    return (await victim.get("/metrics"))?.body.includes("\netcd_ts_quarantined 1\n") || undefined;
  });

  const target = { host: victim.host, port: victim.port };
  const ca = readFileSync(cluster.caFile!);
  await expect(new GrpcChannel({ target, tls: { ca } }).connect()).rejects.toThrow("no application protocol");
  const browser = connectTls({ ...target, ca, ALPNProtocols: ["h2", "http/1.1"] });
  await once(browser, "secureConnect");
  expect(browser.alpnProtocol).toBe("http/1.1");
  browser.destroy();

  const flags = [`--endpoints=${cluster.urls[0]}`, `--cacert=${cluster.caFile}`];
  const [status, health, doctor] = await Promise.all([
    etcdctl(...flags, "endpoint", "status"),
    etcdctl(...flags, "endpoint", "health"),
    etcdctl(...flags, "doctor"),
  ]);
  expect(status).toMatch(/quarantined: .*does not match its checksum/);
  expect(health).toContain("is unhealthy: failed to commit proposal: etcdserver: corrupt cluster");
  expect(doctor).toContain("quarantined");

  // A member that starts damaged does not keep clients waiting either.
  await victim.stop({ force: true });
  const restarting = victim.boot();
  await until("the client port", 60_000, () => victim.get("/version"));
  await expect(new GrpcChannel({ target, tls: { ca } }).connect()).rejects.toThrow("no application protocol");
  expect((await victim.post("/v3/cluster/member/list", "{}"))?.body).toContain("this member is quarantined");
  expect(await etcdctl(...flags, "doctor")).toContain("quarantined");

  await Promise.all([restarting, ...peers.map((peer) => peer.boot())]);
  expect(Buffer.from((await read).kvs[0]!.value).toString()).toBe(damagedValue);
});

test("watch, follow, lead, a waiting lock and keep-alives outlive DATA_LOSS", async () => {
  const member = await Member.start({ name: "alarmed", command: commands.ours });
  closers.push(() => member.close());
  const etcd = connect(member.endpoint);
  closers.push(() => etcd.close());
  const { client } = etcd;
  const { memberId } = (await client.maintenance.status()).header;
  const queued = (name: string, count: number) =>
    until(`${count} in the queue`, 30_000, async () => {
      return (await client.kv.get(`${name}/`, { prefix: true, countOnly: true })).count === count || undefined;
    });

  const interruptions: unknown[] = [];
  const watcher = client.watch("k/a", { onInterrupted: (error) => interruptions.push(error) });
  const states = etcd.keyspace("k/").follow()[Symbol.asyncIterator]();
  await states.next();
  let state = states.next();
  const held = await Promise.all(["lock", "election", "json"].map((name) => etcd.lock(name, { ttl: 60 })));
  const waiting = etcd.lock("lock", { ttl: 60 });
  const leading = new Promise((resolve, reject) => etcd.lead("election", "me", resolve, { ttl: 60 }).catch(reject));
  const lease = (await client.lease.grant(60)).id;
  const keepAlive = client.lease.keepAlive(lease);
  // The member's own client has nowhere to go, so its callers are told.
  const lockedByJson = member.post("/v3/lock/lock", JSON.stringify({ name: btoa("json") }));
  await Promise.all(["lock", "election", "json"].map((name) => queued(name, 2)));

  const alarm = { action: "ACTIVATE", memberID: String(memberId), alarm: "CORRUPT" };
  await member.post("/v3/maintenance/alarm", JSON.stringify(alarm));
  await until("three attempts to resume", 30_000, async () => interruptions[2]);
  expect(interruptions[0]).toMatchObject({ code: 15 });
  expect((await lockedByJson)?.body).toContain("corrupt cluster");
  await expect(client.kv.get("k/a")).rejects.toMatchObject({ code: 15 });
  await client.maintenance.alarmDisarm(memberId, "CORRUPT");

  await etcd.keyspace("k/").put("a", "after");
  expect((await watcher.events().next()).done).toBe(false);
  while ((await state).value?.get("a") !== "after") state = states.next();
  for (const lock of held) await lock.release();
  expect((await waiting).isHeld()).toBe(true);
  await leading;
  expect(keepAlive.isAlive()).toBe(true);
});
