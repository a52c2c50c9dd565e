/** Quotas, rate limits, `top` and what the audit log says of verdicts, on a member as a process with authentication on. */

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { messageBytes, watch } from "@etcd-ts/api";
import { compare, EtcdClient, op } from "@etcd-ts/client";
import { GrpcChannel } from "@etcd-ts/grpc";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Member } from "../../harness/member.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";
import { repository } from "../../harness/repository.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-quotas-"));
const auditFile = join(directory, "audit.log");
const patience = { timeout: 120_000 };
let member: Member;
let root: EtcdClient;
let alice: EtcdClient;

async function runCtl(...args) {
  const outcome = await etcdctl(member.endpoint, ["--user=root:pw", ...args]);
  expect(outcome.exit, outcome.error).toBe(0);
  return outcome;
}
const ctl = async (...args) => (await runCtl(...args)).out;
const audit = () =>
  readFileSync(auditFile, "utf8")
    .split("\n")
    .slice(0, -1)
    .map((line) => JSON.parse(line));
const quota = async (name) => (await root.quota.list()).find((each) => each.name === name);
const exceeded = (name) => ({ code: 8, quota: name, outcome: "notDone" });
const firstOf = (watcher) => watcher[Symbol.asyncIterator]().next();

beforeAll(async () => {
  const flags = [`--audit-log=${auditFile}`, "--bcrypt-cost=4"];
  member = await Member.start({ name: "quotas", command: ["node", join(repository, "bin/etcd")], flags });
  const as = (username) =>
    new EtcdClient({ endpoints: [member.endpoint], credentials: { username, password: "pw" }, timeoutMs: 120_000 });
  await ctl("user", "add", "root:pw");
  root = as("root");
  await root.auth.userAdd("alice", "pw");
  await root.auth.roleAdd("a");
  await ctl("role", "grant-permission", "a", "readwrite", "/a/", "--prefix");
  await root.auth.userGrantRole("alice", "a");
  await ctl("auth", "enable");
  root.close();
  [root, alice] = [as("root"), as("alice")];
});

afterAll(async () => {
  root?.close();
  alice?.close();
  await member?.close();
  rmSync(directory, { recursive: true, force: true });
});

test("a full prefix refuses growth only, also of concurrent writes, and nobody else notices", async () => {
  await alice.kv.put("/a/q/old", "12");
  expect(await ctl("quota", "set", "q", "--prefix=/a/q/", "--keys=5", "--bytes=1kB")).toBe("Quota q set\n");
  const puts = await Promise.allSettled(Array.from({ length: 50 }, (_, i) => alice.kv.put(`/a/q/k${10 + i}`, "12")));
  expect(puts.filter(({ status }) => status === "fulfilled")).toHaveLength(4);
  expect(await ctl("quota", "list")).toBe('q, prefix "/a/q/", 50 B of 1.0 kB; 5 of 5 keys, enforced, 46\n');
  await expect(alice.kv.txn({ failure: [op.put("/a/q/new", "")] })).rejects.toMatchObject(exceeded("q"));
  await expect(alice.kv.put("/a/q/old", "x".repeat(1000))).rejects.toMatchObject(exceeded("q"));
  await alice.kv.put("/a/q/old", "34");
  await alice.kv.put("/a/other", "x".repeat(2000));
  await alice.kv.delete("/a/q/old");
  await alice.kv.put("/a/q/new", "");
  expect((await root.maintenance.alarmList()).alarms).toEqual([]);
  const metrics = await (await fetch(`http://${member.endpoint}/metrics`)).text();
  expect(metrics).toContain('etcd_ts_quota_violations_total{quota="q",mode="enforced"} 48');
  expect(metrics).toContain('etcd_ts_quota_limit{quota="q",resource="keys"} 5');
  expect(metrics).toMatch(/^etcd_ts_quota_used\{quota="q",resource="keys"\} [1-9]/m);
});

test("writes that race for one key need room for one key, and that key cannot outgrow the quota", async () => {
  await root.quota.set("race", { prefix: "/a/e/", keys: 1, bytes: 1000 });
  const create = (i) => {
    return alice.kv.txn({
      compare: [compare.version("/a/e/leader", "=", 0)],
      success: [op.put("/a/e/leader", "x".repeat(600 + i))],
    });
  };
  const results = await Promise.all(Array.from({ length: 8 }, (_, i) => create(i)));
  expect(results.filter(({ succeeded }) => succeeded)).toHaveLength(1);
  await expect(alice.kv.put("/a/e/second", "")).rejects.toMatchObject(exceeded("race"));
  await alice.kv.put("/a/e/leader", "x".repeat(900));
  await expect(alice.kv.put("/a/e/leader", "x".repeat(1100))).rejects.toMatchObject(exceeded("race"));
});

test("a transaction that is checked in slices meets the same rules, and all its keys are audited", async () => {
  const nested = (prefix) => ({
    success: Array.from({ length: 40 }, (_, i) =>
      op.txn({ success: Array.from({ length: 50 }, (_, j) => op.put(`${prefix}${i}/${j}`, "")) }),
    ),
  });
  await root.quota.set("many", { prefix: "/a/m/", keys: 3000 });
  await root.quota.set("foreign", { prefix: "/c/", keys: 0 });
  await alice.kv.txn(nested("/a/m/1/"));
  await alice.kv.txn(nested("/a/m/1/"));
  await expect(alice.kv.txn(nested("/a/m/2/"))).rejects.toThrow("would hold 4000 keys");
  await expect(alice.kv.txn(nested("/c/"))).rejects.toMatchObject({ reason: "permissionDenied" });
  await expect.poll(() => readFileSync(auditFile, "utf8").includes('"/a/m/1/39/49"'), patience).toBe(true);
});

test("report-only refuses nothing, an invalid rule is ignored, and a stranger learns nothing", async () => {
  await root.quota.set("trial", { prefix: "/a/t/", keys: 0, reportOnly: true });
  await alice.kv.put("/a/t/1", "");
  expect(await quota("trial")).toMatchObject({ keys: 1, violations: 1 });
  await root.kv.put("__etcd-ts/quotas/bad", '{"prefix":"/a/","key":0}');
  expect((await quota("bad")).error).toContain('not "key"');
  await root.quota.set("secret", { prefix: "/b/", keys: 0 });
  const denied = { reason: "permissionDenied" };
  await expect(alice.kv.put("/b/1", "")).rejects.toMatchObject(denied);
  await expect(alice.quota.list()).rejects.toMatchObject(denied);
  await expect(alice.maintenance.top()).rejects.toMatchObject(denied);
});

test("only root changes a rule, whatever keys another user may write", async () => {
  await root.quota.set("kept", { user: "alice", leases: 1000 });
  await ctl("role", "grant-permission", "a", "readwrite", "_", "`");
  const key = "__etcd-ts/quotas/kept";
  const post = async (path, body) => {
    const { token } = await root.auth.authenticate("alice", "pw");
    const options = { method: "POST", headers: { authorization: token }, body: JSON.stringify(body) };
    return (await fetch(`http://${member.endpoint}/v3/kv/${path}`, options)).status;
  };
  const range = (from, to) => ({ key: btoa(from), range_end: btoa(to) });
  const nested = { request_txn: { failure: [{ request_delete_range: { key: btoa(key) } }] } };
  const large = { request_put: { key: btoa("_large"), value: btoa("x".repeat(20_000)) } };
  expect([
    await post("put", { key: btoa(key) }),
    await post("deleterange", range("_", "`")),
    await post("txn", { success: [nested] }),
    await post("txn", { success: [large, nested] }),
  ]).toEqual([403, 403, 403, 403]);
  expect([
    await post("txn", { success: [large] }),
    await post("deleterange", range("_", "__etcd-ts/quotas/")),
    await post("deleterange", range("__etcd-ts/quotas0", "`")),
    await post("deleterange", range("__etcd-ts/quotas", "")),
    await post("deleterange", range("__etcd-ts/quotas0", "")),
    await post("deleterange", range(key, key)),
    await post("deleterange", range(`${key}2`, key)),
  ]).toEqual(Array(7).fill(200));
  expect(await root.quota.delete("kept")).toBe(true);
});

test("a rule for a user who does not exist is set, with a warning", async () => {
  const warningFor = async (user) => (await runCtl("quota", "set", "typo", `--for-user=${user}`, "--leases=1")).error;
  expect(await warningFor("alice")).toBe("");
  expect(await warningFor("alise")).toContain('there is no user "alise"');
  expect(await quota("typo")).toBeDefined();
  await ctl("quota", "delete", "typo");
});

test("a user's leases and watchers are limited until some are given up", async () => {
  await root.quota.set("u", { user: "alice", leases: 1, watchers: 1 });
  const { id } = await alice.lease.grant(600);
  await expect(alice.lease.grant(600)).rejects.toMatchObject(exceeded("u"));
  await alice.lease.revoke(id);
  await alice.lease.grant(600);
  const ending = new AbortController();
  firstOf(alice.watch("/a/w", { signal: ending.signal })).catch(() => {});
  await expect.poll(async () => (await quota("u")).watchers, patience).toBe(1);
  await expect(firstOf(alice.watch("/a/w2"))).rejects.toMatchObject(exceeded("u"));
  ending.abort();
  await expect.poll(async () => (await quota("u")).watchers, patience).toBe(0);
  expect(await root.quota.delete("u")).toBe(true);
});

test("responses count towards a user's bytes per second", async () => {
  await root.kv.put("/a/large", "x".repeat(100_000));
  await root.quota.set("rate", { user: "alice", bytesPerSecond: 100 });
  await alice.kv.get("/a/large");
  await expect(alice.kv.get("/a/large")).rejects.toMatchObject(exceeded("rate"));
  await root.kv.get("/a/large");
  await root.quota.delete("rate");
  expect(await quota("rate")).toBeUndefined();
  await alice.kv.get("/a/large");
});

test("a user gets a burst of one second, then its requests per second, and can always renew a lease", async () => {
  const { id } = await alice.lease.grant(600);
  await ctl("quota", "set", "calls", "--for-user=alice", "--requests-per-second=5");
  expect(await quota("calls")).toMatchObject({ rule: { user: "alice", requestsPerSecond: 5 } });
  const beganMs = performance.now();
  const gets = await Promise.allSettled(Array.from({ length: 300 }, () => alice.kv.get("/a/r")));
  const refusals = gets.flatMap((get) => (get.status === "rejected" ? [get.reason] : []));
  expect(300 - refusals.length).toBeGreaterThanOrEqual(5);
  expect(300 - refusals.length).toBeLessThanOrEqual(6 + (5 * (performance.now() - beganMs)) / 1000);
  expect(refusals[0]).toMatchObject(exceeded("calls"));
  expect(refusals[0].message).toMatch(/limited to 5 requests per second; retry in \d+ ms/);
  expect(await quota("calls")).toMatchObject({ violations: refusals.length });
  await Promise.all(
    Array.from({ length: 50 }, () => Promise.all([alice.lease.keepAliveOnce(id), root.kv.get("/a/r")])),
  );
  await expect.poll(() => alice.kv.get("/a/r"), patience).toMatchObject({ count: 0 });
  await root.quota.delete("calls");
  // Rules are read in the background, and the next test must not meet this one.
  await expect.poll(() => quota("calls"), patience).toBeUndefined();
});

test("top names a watcher whose client does not read, and not one that keeps up", async () => {
  const channel = new GrpcChannel({ target: { host: member.host, port: member.port } });
  onTestFinished(() => channel.close());
  await channel.connect();
  const { token } = await root.auth.authenticate("alice", "pw");
  for (const key of ["/a/stuck", "/a/prompt"]) {
    await new Promise<void>((created) => {
      const onMessage = () => {
        if (key === "/a/stuck") call.pauseReceiving();
        created();
      };
      const call = channel.open(watch.watch.path, { metadata: [["token", token]] }, { onMessage, onEnd: () => {} });
      const value = { key: new TextEncoder().encode(key) };
      const request = messageBytes(watch.watch.request, { requestUnion: { kind: "createRequest", value } });
      call.send(request.length, (target, offset) => target.set(request, offset));
    });
  }
  await alice.kv.put("/a/prompt", "");
  const lagging = async () => (await root.maintenance.top({ durationMs: 1 })).laggingWatchers;
  for (let i = 0; i < 100 && !((await lagging())[0]?.revisionsBehind > 0); i++) {
    await alice.kv.put("/a/stuck", "x".repeat(1_000_000));
  }
  expect(await lagging()).toMatchObject([{ user: "alice", queuedBytes: expect.toSatisfy((bytes) => bytes > 1e6) }]);
  expect(await ctl("top", "--duration=1ms")).toMatch(
    /LAGGING WATCHER.*\n.*\n│ +\/a\/stuck │ +alice │ +127\S+ │ +[1-9]\d* │.*MB │\n└/,
  );
});

test("top names the busiest prefix and user, and shows control characters as text", async () => {
  let isDone = false;
  const measuring = ctl("top", "--duration=500ms");
  void Promise.allSettled([measuring]).then(() => {
    isDone = true;
  });
  while (!isDone) await alice.kv.put("/a/\u001b[2J/k", "x".repeat(5000));
  expect(await measuring).toMatch(/PREFIX.*\n.*\n│ +\/a\/\\u\{1b\}\[2J\/ │[\s\S]*USER.*\n.*\n│ +alice │/);
});

test("the audit log has the verdict on a watch, the branch of a transaction, and expired keys", async () => {
  await expect(firstOf(alice.watch("/b/x"))).rejects.toThrow("permission denied");
  await alice.kv.txn({ success: [op.put("/a/branch", "")] });
  const { id } = await alice.lease.grant(2);
  await alice.kv.put("/a/expiring", "", { lease: id });
  await alice.lease.grant(2);
  const expired = () => audit().filter(({ event }) => event === "lease_expired");
  await expect.poll(expired, patience).toMatchObject([{ lease_id: String(id), deleted_keys: ["/a/expiring"] }]);
  const watchOf = (key) => audit().find(({ request }) => request?.create_request?.key === key);
  expect(watchOf("/a/w")).toMatchObject({ allowed: true });
  expect(watchOf("/b/x")).toMatchObject({ allowed: false, reason: expect.stringContaining("permission denied") });
  expect(audit().findLast(({ method }) => method?.endsWith("/Txn"))).toMatchObject({ branch: "success" });
});
