/** Replicas as real processes: the cases of docs/incidents/replicas.md. The small volume needs root. */

import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { connect } from "node:http2";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { GrpcServer } from "@etcd-ts/grpc";
import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../harness/cluster/cluster.js";
import { addReplica, useReplica } from "../../harness/cluster/replica.js";
import { removeFiller, SmallVolume } from "../../harness/disk-faults/small-volume.js";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";
import { etcdutl, startFromSnapshot } from "../../harness/programs/tools.js";

const mebibyte = 1 << 20;
const room = "--max-learners=2";

function clientOf(...endpoints) {
  const client = new EtcdClient({ endpoints });
  onTestFinished(() => client.close());
  return client;
}

async function startVoters(count = 1, flags = [room]) {
  const cluster = await Cluster.start({ kinds: Array(count).fill("ours"), flags });
  onTestFinished(() => cluster.close());
  return { cluster, voter: cluster.members[0]! };
}

async function start(flags = [room], voters = 1, voterFlags = [room]) {
  const { cluster, voter } = await startVoters(voters, voterFlags);
  const replica = await Member.start(await addReplica(voter.client, flags));
  onTestFinished(() => replica.close());
  return { cluster, voter, replica, own: clientOf(replica.endpoint) };
}

const logOf = (member) => readFileSync(member.logFile, "utf8");
const readiness = async (member) => (await member.get("/readyz"))?.status;
/** With the default timeout, for which doctor waits on a member that refuses gRPC. */
const doctor = async ({ endpoint }) =>
  (await etcdctl(endpoint, ["doctor"], "", { environment: { ETCDCTL_ENDPOINTS: endpoint } })).out;
const alarmsOf = async ({ client }) => (await client.maintenance.alarmList()).alarms;
const lagOf = async (member) =>
  Number(/^etcd_ts_replica_lag_seconds (\S+)/m.exec((await member.get("/metrics")).body)![1]);

/** Collects the statuses of grpc.health.v1's Watch: 1 is SERVING, and 2 NOT_SERVING. */
function watchHealth({ endpoint }) {
  const statuses: unknown[] = [];
  const session = connect(`http://${endpoint}`).on("error", () => {});
  onTestFinished(() => session.destroy());
  session
    .request({ ":method": "POST", ":path": "/grpc.health.v1.Health/Watch", "content-type": "application/grpc" })
    .on("data", (message: Buffer) => statuses.push(message.at(-1)))
    .on("error", () => {})
    .end(Buffer.alloc(5));
  return statuses;
}

test("it serves every kind of call, the tools show it, and the SDK stays on it", async () => {
  const { voter, replica, own } = await start();
  await own.syncEndpoints();
  expect(own.endpoints).toEqual([replica.endpoint]);
  expect(await doctor(replica)).toMatch(/replicas: replica is a replica with a lag of .*The cluster is healthy/s);
  const status = (...words) => etcdctl(replica.endpoint, ["endpoint", "status", "--cluster", ...words]);
  const { out, error } = await status();
  expect(
    out
      .trim()
      .split("\n")
      .map((line) => line.split(", ").length),
  ).toEqual([16, 16]);
  expect(error).toMatch(/^\S+ is a replica; its lag is [\d.]+ m?s\n$/);
  expect(JSON.parse((await status("-w", "json")).out).flatMap(({ Replica }) => Replica ?? [])).toEqual([
    { lagSeconds: expect.any(Number) },
  ]);
  expect((await status("-w", "table")).out).toMatch(/IS REPLICA │\s+LAG/);

  const put = async () => {
    const body = JSON.stringify({ key: btoa("once") });
    const request = { method: "POST", headers: { "idempotency-key": "one" }, body };
    return (await (await fetch(`http://${replica.endpoint}/v3/kv/put`, request)).json()).header.revision;
  };
  expect(await put()).toBe(await put());
  await useReplica(replica, own, voter.client);
});

test("over its storage quota it warns, takes writes and raises no alarm", async () => {
  const { voter, replica, own } = await start([room, `--quota-backend-bytes=${mebibyte}`]);
  for (let n = 0; n < 8; n++) await voter.client.kv.put(`voter/${n}`, randomBytes(mebibyte / 2));
  await expect.poll(() => logOf(replica)).toContain("exceeds this learner's storage quota");
  await own.kv.put("own", "value");
  await voter.client.kv.put("voter", "value");
  await own.kv.get("voter");
  expect(await alarmsOf(voter)).toEqual([]);
  expect((await own.maintenance.hashKv()).hash).toBe((await voter.client.maintenance.hashKv()).hash);
  expect(await doctor(replica)).toContain("over its quota");
});

test("short of disk space it turns clients away, and serves again when there is room", async () => {
  const { voter } = await startVoters();
  const { command: _, ...options } = await addReplica(voter.client, [room]);
  const volume = await SmallVolume.start({ ...options, mebibytes: 100, holdsWal: true });
  onTestFinished(() => volume.close());
  const replica = volume.member;
  const both = clientOf(replica.endpoint, voter.process.endpoint);
  await both.kv.put("key", "before");
  volume.fill(10 * mebibyte);
  await expect.poll(() => readiness(replica)).toBe(503);
  expect((await replica.post("/v3/kv/range", '{"key":"a2V5"}'))?.body).toContain("short of disk space");
  expect((await replica.get("/metrics"))?.body).toContain('etcd_ts_replica_shortage{resource="disk"} 1');
  for (let n = 0; n < 4; n++) {
    expect((await both.kv.put("key", "during")).header.memberId).toBe(voter.id);
  }
  expect(await doctor(voter.process)).toContain("The replica replica is short of disk space");
  expect(await alarmsOf(voter)).toEqual([]);
  removeFiller(replica);
  await expect.poll(() => readiness(replica)).toBe(200);
  expect(await clientOf(replica.endpoint).kv.getText("key")).toBe("during");
});

test("short of memory it turns clients away, raises no alarm, and serves again after a compaction", async () => {
  const { voter, replica } = await start([room, `--memory-limit-bytes=${64 * mebibyte}`]);
  for (let n = 0; (await readiness(replica)) === 200; n++) {
    await Promise.all(Array.from({ length: 20 }, (_, i) => voter.client.kv.put(`${n}/${i}/${"k".repeat(50_000)}`, "")));
  }
  await expect.poll(() => doctor(voter.process)).toContain("The replica replica is short of memory");
  const { revision } = (await voter.client.kv.put("key", "value")).header;
  expect(await alarmsOf(voter)).toEqual([]);
  await expect.poll(async () => (await replica.get("/metrics"))?.body).toContain(`current_revision ${revision}\n`);
  await voter.client.kv.delete("", { prefix: true });
  const { header } = await voter.client.kv.put("key", "later");
  await voter.client.kv.compact(header.revision);
  await expect.poll(() => readiness(replica)).toBe(200);
  expect(await clientOf(replica.endpoint).kv.getText("key")).toBe("later");
});

test("cut off from the leader it reports none, and a backup from it is not current", async () => {
  const { voter, replica, own } = await start();
  const backUp = async () => (await etcdctl(replica.endpoint, ["backup", join(replica.directory, "backups")])).out;
  await own.kv.put("key", "value");
  expect(await backUp()).toMatch(/from member \w+\n/);
  const statuses = watchHealth(replica);
  const watch = await fetch(`http://${replica.endpoint}/v3/watch`, {
    method: "POST",
    headers: { "grpc-metadata-hasleader": "true" },
    body: JSON.stringify({ create_request: { key: btoa("key") } }),
  });
  await expect.poll(() => statuses.at(-1)).toBe(1);

  process.kill(voter.process.pid, "SIGSTOP");
  await expect.poll(async () => (await own.maintenance.status()).leader).toBe(0n);
  await expect.poll(() => statuses.at(-1)).toBe(2);
  expect(await watch.text()).toMatch(/"created":true.*no leader/s);
  await expect(own.kv.get("key", { timeoutMs: 2000 })).rejects.toThrow();
  expect(await own.kv.getText("key", { serializable: true })).toBe("value");
  expect(await readiness(replica)).not.toBe(200);
  expect(await backUp()).toContain("which has no quorum");
  await expect.poll(() => lagOf(replica)).toBeGreaterThan(5);

  process.kill(voter.process.pid, "SIGCONT");
  await expect.poll(() => readiness(replica)).toBe(200);
  expect(statuses.at(-1)).toBe(1);
  await expect.poll(() => lagOf(replica)).toBeLessThan(1);
});

test("it takes scheduled backups", async () => {
  const { voter } = await startVoters();
  const store = join(voter.process.directory, "backups");
  const replica = await Member.start(await addReplica(voter.client, [`--backup-dir=${store}`, "--backup-interval=1s"]));
  onTestFinished(() => replica.close());
  const { revision } = (await voter.client.kv.put("key", "value")).header;
  await expect
    .poll(async () => (await replica.get("/metrics"))?.body)
    .toContain(`etcd_ts_backup_revision ${revision}\n`);
});

test("doctor names a --max-learners that leaves no room, and a promoted replica is a voter that warns", async () => {
  const { voter, replica, own } = await start([], 1, []);
  expect(await doctor(replica)).toContain("--max-learners=1 leaves no room");
  const { memberId } = (await own.maintenance.status()).header;
  await expect.poll(() => voter.client.cluster.memberPromote(memberId)).toHaveProperty("members");
  await expect.poll(() => logOf(replica)).toContain("--replica has no effect");
  await voter.client.maintenance.moveLeader(memberId);
  await own.kv.put("key", "value");
  expect((await replica.get("/metrics"))?.body).toContain("etcd_ts_is_replica 0");
});

test("its clients outlive the leader, and `member replace` replaces that beside it", async () => {
  const { cluster, own } = await start([room], 3);
  const leader = await cluster.leader();
  await leader.process.stop({ force: true });
  // The command waits for a closed port until its timeout, but gives up at once after an error.
  const withoutServices = new GrpcServer({ services: new Map() });
  onTestFinished(() => withoutServices.close(0));
  await withoutServices.listen({ host: leader.process.host, port: leader.process.port });
  await own.kv.put("key", "value", { timeoutMs: 60_000 });
  const endpoints = cluster.others(leader).map(({ process }) => process.endpoint);
  // The command would wait for the new member to start.
  const interruption = new AbortController();
  let out = "";
  const onOut = (text) => {
    out += text;
    if (out.includes("Start it")) interruption.abort();
  };
  const words = ["member", "replace", leader.id.toString(16), `--peer-urls=http://127.0.0.1:${await freePort()}`];
  const { error } = await etcdctl(endpoints.join(), words, "", { out: onOut, interruption: () => interruption.signal });
  expect(out + error).toMatch(/does not respond: removed.*Start it/s);
});

test("when all voters are lost, a new cluster is restored from its snapshot or from its directory", async () => {
  const { voter, replica, own } = await start();
  await own.kv.put("key", "value");
  await voter.process.stop({ force: true });
  await expect.poll(() => doctor(replica)).toContain(`${replica.endpoint} etcdctl recover --lost=${voter.name}\n`);
  const [saved, salvaged] = [join(replica.directory, "saved.db"), join(replica.directory, "salvaged.db")];
  expect((await etcdctl(replica.endpoint, ["snapshot", "save", saved])).exit).toBe(0);
  await replica.stop();
  expect(etcdutl("salvage", salvaged, "--data-dir", replica.dataDirectory).output).toMatch(
    /the latest writes may be missing.*No loss was found/s,
  );
  for (const file of [saved, salvaged]) {
    const restored = await startFromSnapshot(file);
    onTestFinished(() => restored.close());
    const { client } = restored.members[0]!;
    expect(await client.kv.getText("key")).toBe("value");
    await client.kv.put("key", "again");
  }
});
