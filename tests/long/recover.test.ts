/** `etcdctl recover` on real processes. The simulator has the crashes: packages/sim/src/long/recover-crashes.test.ts. */

import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { compare } from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { commands } from "../../harness/cluster/cluster.js";
import { SecuredNodes, secure } from "../../harness/cluster/secured-nodes.js";
import { freePort } from "../../harness/ports.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";

let nodes: SecuredNodes;
beforeEach(() => {
  nodes = new SecuredNodes();
});
afterEach(() => nodes.close());

const kill = (...lost) => Promise.all(lost.map((node) => node.stop("SIGKILL")));
const quick = { "heartbeat-interval": "50", "election-timeout": "500" };

/** Resolves with the status, or with undefined if the connection fails. */
function statusOf(url, { method = "POST", path = "/recovery", headers = {}, body = '{"action":"survey"}' } = {}) {
  return new Promise((resolve) => {
    const sent = request(url, { method, path, headers, agent: false }, (response) =>
      resolve(response.resume().statusCode),
    );
    sent.on("error", () => resolve(undefined)).end(method === "POST" ? body : undefined);
  });
}

test("three voters: only root may recover, and no client of the lost writes is misled", async () => {
  const [audit, backups] = [join(nodes.root, "audit"), join(nodes.root, "backups")];
  const [m1, m2, m3] = await nodes.found(3, ({ name }) => ({ "audit-log": audit + name, "backup-url": backups }));
  const [all, own] = [nodes.client([m2, m3]), nodes.client([m1])];
  await all.lease.grant(600);
  const kept = (await own.kv.put("key", "kept")).header.revision;
  const whole = await nodes.run([m1], ["recover", "--lost=m2,m3", "--apply"]);
  expect(whole).toMatchObject({ exit: 1, error: expect.stringContaining("the voters that respond are a quorum") });
  await m1.stop();
  let fence = 0;
  for (let n = 0; n < 25; n++) fence = (await all.kv.put("key", "lost")).header.revision;
  const listed = async () => (await etcdctl("", ["backup", "list", backups])).out;
  await expect.poll(listed).toContain(` to ${fence},`);
  await kill(m2, m3);
  nodes.restart(m1);

  await m1.logs("has had no quorum since it started");
  const doctor = await nodes.run([m1], ["doctor"]);
  expect(doctor.out).toMatch(/ recover --lost=\w+,\w+$/m);
  expect(doctor.out).not.toContain("force-new-cluster");
  expect((await nodes.run([m1], ["recover"], "reader")).error).toContain("permission denied");
  expect((await nodes.run([m1], ["recover", "--user=reader:secret"])).error).toContain("permission denied");
  expect((await nodes.run([m1], ["recover", "--user=root:wrong"])).error).toContain("authentication failed");
  const plan = await nodes.run([m1, m2, m3], ["recover"]);
  expect(plan.error).toContain("the backup store is being watched for a sign of life");
  for (const text of [`up to revision ${kept}.`, `reach revision ${fence}.`, "The leases (1)", "Nothing proves that"]) {
    expect(plan.out).toContain(text);
  }
  expect(plan.out).toContain(`--history=${/^History (\w+)/.exec(await listed())[1]}.`);
  expect(plan.out).toContain("add: --lost=m2,m3 --apply");
  expect((await nodes.run([m1], ["recover", "--apply"])).error).toContain("--apply needs --lost");
  expect((await nodes.run([m1], ["recover", "--lost=m2", "--apply"])).error).toContain("not name them: m3;");

  const words = ["recover", "--lost=m2,m3", "--apply", "--user=root:secret"];
  const done = await nodes.run([m1], words, "reader");
  expect(done).toMatchObject({ exit: 0, out: expect.stringContaining(`kept all writes up to revision ${kept},`) });
  expect(done.out).toContain(`etcdctl member add m2 --learner --peer-urls=${secure(m2.peer)}`);
  const client = nodes.client([m1]);
  expect(await client.kv.getText("key")).toBe("kept");
  await expect(client.watch("key", { startRevision: fence + 1 }).next()).rejects.toThrow(/compacted/);
  expect((await client.kv.put("key", "new")).header.revision).toBeGreaterThan(fence + 1e9);
  for (let n = 0; n < 24; n++) await client.kv.put("key", "new");
  expect((await client.kv.txn({ compare: [compare.modRevision("key", "=", fence)] })).succeeded).toBe(false);
  expect(await nodes.run([m1], words)).toMatchObject({ exit: 0, out: expect.stringContaining("is recovered") });
  await expect
    .poll(() => readFileSync(`${audit}m1`, "utf8"))
    .toMatch(/"action":"apply".*"user":"root".*"result":"accepted"/);

  await expect.poll(listed).toMatch(/current\)\n {2}Revisions \d{14} /);
  expect(await listed()).not.toMatch(/Gap|Problem/);
  expect(await etcdctl("", ["backup", "verify", backups])).toMatchObject({ exit: 0 });
  nodes.restart(m2);
  await m2.logs("permanently removed");
});

test("five voters with --join, --wal-dir and ports for gRPC alone: the survivors stay, and the others rejoin", async () => {
  const httpPorts = await Promise.all([1, 2, 3, 4, 5].map(() => freePort()));
  const members = await nodes.found(5, (node, at) => ({
    ...nodes.flags(nodes.nodes, 5),
    join: nodes.nodes.map(({ peer }) => secure(peer)).join(),
    "wal-dir": `${node.directory}-wal`,
    "listen-client-http-urls": `https://127.0.0.1:${httpPorts[at]}`,
  }));
  const [m1, m2, ...lost] = members;
  const own = nodes.client([m2]);
  const { header } = await own.kv.put("key", "kept");
  const watches = [m1, m2].map((node) => nodes.client([node]).watch("key", { startRevision: header.revision + 1 }));
  await Promise.all(watches.map(({ created }) => created));
  const ends = watches.map((watch) => watch.next().catch(String));
  await kill(...lost);
  const done = await nodes.run([m2], ["recover", "--lost=m3,m4,m5", "--apply"]);
  expect(done).toMatchObject({
    exit: 0,
    out: expect.stringContaining("To replace m3, m4, m5, start members with --join"),
  });
  for (const end of ends) expect(await end).toMatch(/compacted/);
  expect((await own.cluster.memberList()).members.map(({ isLearner }) => isLearner)).toEqual([false, false]);
  for (const node of lost) nodes.restart(node);
  for (const node of lost) await node.logs("ready to serve client requests");
  const voters = async () => (await own.cluster.memberList()).members.filter(({ isLearner }) => !isLearner);
  await expect.poll(voters).toHaveLength(5);
  expect(await nodes.hashes(members)).toHaveLength(1);
});

test("a source that is killed when it has accepted the plan finishes it at its next start", async () => {
  const [m1, m2, ...lost] = await nodes.found(5);
  for (const node of [m1, m2]) await nodes.client([node]).kv.put(node.name, "kept");
  await kill(...lost);
  const words = ["recover", "--lost=m3,m4,m5", "--apply"];
  const first = nodes.run([m1, m2], words);
  const accepting = () => [m1, m2].find(({ log }) => log.includes("accepted a recovery plan"));
  await expect.poll(accepting, { interval: 1 }).toBeDefined();
  const source = accepting();
  await kill(source);
  nodes.restart(source);
  await Promise.all([first, source.logs("ready to serve client requests")]);
  expect(await nodes.run([m1, m2], words)).toMatchObject({ exit: 0, out: expect.stringContaining("is recovered") });
  const client = nodes.client([m1, m2]);
  expect((await client.cluster.memberList()).members.map(({ isLearner }) => isLearner)).toEqual([false, false]);
  expect([await client.kv.getText("m1"), await client.kv.getText("m2")]).toEqual(["kept", "kept"]);
  expect(await nodes.hashes([m1, m2])).toHaveLength(1);
});

test("an embedded member is recovered in its process, under an alarm, and no page or proxy reaches the route", async () => {
  const [own, other] = [await nodes.add("own"), await nodes.add("other")];
  const flags = { ...quick, "initial-cluster": `own=${own.peer},other=${other.peer}` };
  other.start(flags);
  const peerUrls = { "listen-peer-urls": own.peer, "initial-advertise-peer-urls": own.peer };
  await using etcd = await startEtcd({ name: "own", dataDir: own.directory, cors: "*", ...peerUrls, ...flags });
  const [url] = etcd.endpoints;
  const keys = etcd.client.keyspace("");
  await keys.put("key", "kept");
  const body = JSON.stringify({ action: "ACTIVATE", alarm: "NOSPACE", memberID: String(etcd.member.memberId) });
  expect(await statusOf(url, { path: "/v3/maintenance/alarm", body })).toBe(200);

  const headers = { "sec-etcd-recovery": "1" };
  expect(await statusOf(url, { headers })).toBe(200);
  expect(await statusOf(url)).toBe(403);
  expect(await statusOf(url, { headers: { ...headers, origin: url } })).toBe(403);
  expect(await statusOf(url, { method: "OPTIONS", headers: { origin: url } })).toBe(405);
  for (const bad of ["", "null", '{"action":"apply"}', " ".repeat(20_000)]) {
    expect(await statusOf(url, { headers, body: bad })).toBe(400);
  }
  for (const words of [["grpc-proxy", "start"], ["console"]]) {
    const address = `127.0.0.1:${await freePort()}`;
    const proxy = spawn("node", [commands.ours[1], ...words, `--endpoints=${url}`, `--listen-addr=${address}`]);
    onTestFinished(() => void proxy.kill("SIGKILL"));
    await expect.poll(() => statusOf(`http://${address}`, { headers })).toBe(404);
    expect([403, 404]).toContain(await statusOf(`http://${address}`, { headers, path: "/v3/%2e%2e/recovery" }));
  }

  const before = etcd.member;
  await kill(other);
  const done = await etcdctl(url, ["recover", "--lost=other", "--apply"]);
  expect(done).toMatchObject({ exit: 0, out: expect.stringContaining("An alarm is still raised") });
  expect(etcd.member).not.toBe(before);
  expect((await keys.get("key")).value).toBe("kept");
  await etcd.reset();
  await keys.put("key", "new");
});

test("a member that starts without a quorum fails its probes, refuses gRPC, and serves once the quorum is back", async () => {
  const [m1, m2] = [await nodes.add("m1"), await nodes.add("m2")];
  const flags = { ...quick, "initial-cluster": `m1=${m1.peer},m2=${m2.peer}` };
  m1.start(flags);
  await m1.logs("has had no quorum since it started");
  for (const path of ["/health", "/health?serializable=true", "/livez", "/readyz", "/version", "/v3/kv/range"]) {
    expect(await statusOf(m1.client, { method: "GET", path })).toBe(503);
  }
  const environment = { ETCDCTL_ENDPOINTS: m1.client, ETCDCTL_COMMAND_TIMEOUT: "1s" };
  expect((await etcdctl("", ["get", "key", "--consistency=s"], "", { environment })).exit).toBe(1);
  m2.start(flags);
  await m1.logs("ready to serve client requests");
  expect(await etcdctl(m1.client, ["put", "key", "value"])).toMatchObject({ exit: 0 });
});
