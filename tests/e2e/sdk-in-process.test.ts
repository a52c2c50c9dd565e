/** The SDK against a member in this process. */

import { compare, EtcdClient, isConcurrencyError, json, op, stm, toText } from "@etcd-ts/client";
import { etcdForTests, startEtcd } from "@etcd-ts/server";
import * as hooks from "vitest";
import { expect, onTestFinished, test } from "vitest";
import { CuttableProxy } from "../../harness/network/proxy.js";
import { nextWarning } from "../../harness/vitest/warnings.js";

const etcd = etcdForTests(hooks);
const portOf = () => Number(etcd.endpoints[0]!.split(":").at(-1));

function clientWith(options = {}): EtcdClient {
  const client = new EtcdClient({ endpoints: etcd.endpoints, timeoutMs: 60_000, ...options });
  onTestFinished(() => client.close());
  return client;
}

async function startProxy() {
  const proxy = await CuttableProxy.start({ host: "127.0.0.1", port: portOf() });
  onTestFinished(() => proxy.close());
  return { proxy, endpoints: [`127.0.0.1:${proxy.port}`] };
}

test("a call and a watch outlast the removal of their endpoint", async () => {
  const { proxy, endpoints } = await startProxy();
  const client = clientWith({ endpoints, namespace: "n/" });
  const watcher = client.watch("a");
  await watcher.created;
  proxy.hold();
  const read = client.kv.get("a");
  client.setEndpoints(etcd.endpoints);
  await client.kv.put("b", "1");
  proxy.release();
  expect((await read).count).toBe(0);
  proxy.cut();
  await client.kv.put("a", "1");
  expect((await watcher.next()).value.events).toHaveLength(1);
  expect(proxy.accepted).toBe(1);
});

test("a streamed range that exceeds the connection's buffers has each key of its namespace once", async () => {
  const { kv } = clientWith({ namespace: "n/" });
  const keys = Array.from({ length: 40 }, (_, i) => `k${10 + i}`);
  for (const key of keys) await kv.put(key, new Uint8Array(200_000));
  const found: string[] = [];
  for await (const { kvs } of kv.stream("k", { prefix: true })) found.push(...kvs.map(({ key }) => toText(key)));
  expect(found).toEqual(keys);
});

test("a software transaction runs again if a prefetched key changes, and sees its own deletion", async () => {
  const { client } = etcd.client;
  const { revision } = (await client.kv.put("a", "1")).header;
  const seen: number[] = [];
  const take = async (transaction) => {
    if (seen.length === 0) await client.kv.put("a", "2");
    seen.push(await transaction.modRevision("a"));
    transaction.delete("a");
    return transaction.get("a");
  };
  expect((await stm(client, take, { prefetch: ["a"] })).result).toBeUndefined();
  expect([seen, await client.kv.getText("a")]).toEqual([[revision, revision + 1], undefined]);
  const conflicting = stm(client, () => client.kv.put("a", "3"), { prefetch: ["a"], attemptsMax: 1 });
  await expect(conflicting).rejects.toSatisfy(isConcurrencyError);
});

test("a transaction compares a key's lease, and a comparison in place of its options is refused", async () => {
  const { kv, lease } = etcd.client.client;
  const { id } = await lease.grant(600);
  await kv.put("a", "1", { lease: id });
  const [same, other] = [id, id + 1n].map((each) => compare.lease("a", "=", each));
  expect([await etcd.client.commit({ if: [same] }), await etcd.client.commit({ if: [other] })]).toEqual([true, false]);
  await expect(etcd.client.commit({ if: [same] }, other)).rejects.toThrow(TypeError);
});

test("the oldest candidate is the leader, whatever its key", async () => {
  const { kv, lease } = etcd.client.client;
  for (const name of ["b", "a", "c"]) await kv.put(`job/${name}`, name, { lease: (await lease.grant(600)).id });
  const leaders = etcd.client.leader("job");
  expect((await leaders.next()).value).toBe("b");
  await kv.delete("job/b");
  expect((await leaders.next()).value).toBe("a");
  await leaders.return();
});

test("by default an invalid value under a followed prefix is a warning of the process", async () => {
  await etcd.client.client.kv.txn({ success: [op.put("c/bad", "{"), op.put("c/good", "1")] });
  const warned = nextWarning("EtcdInvalidValueWarning");
  const states = etcd.client.keyspace("c/", json()).follow();
  expect((await states.next()).value).toEqual(new Map([["good", 1]]));
  expect(await warned).toMatchObject({ message: expect.stringContaining("bad") });
  await states.return();
});

test("a member's peer URLs are replaced", async () => {
  const { cluster } = clientWith();
  const peerUrls = ["http://127.0.0.1:1"];
  await cluster.memberUpdate((await cluster.memberList()).header.memberId, peerUrls);
  expect((await cluster.memberList()).members).toMatchObject([{ peerUrls }]);
});

test("a downgrade is validated, and cancelling none succeeds, as in etcd", async () => {
  const { maintenance } = clientWith();
  await expect.poll(() => maintenance.downgrade("VALIDATE", "3.6")).toMatchObject({ version: "3.7" });
  await expect(maintenance.downgrade("VALIDATE", "3.4")).rejects.toThrow("invalid downgrade target version");
  expect(await maintenance.downgrade("CANCEL", "")).toMatchObject({ version: "3.7" });
});

test("a lease whose grant is reported late is renewed first, or replaced if it has ended", async () => {
  const { proxy, endpoints } = await startProxy();
  const { lease } = etcd.client.client;
  let skippedMs = 0;
  const clock = { ...clientWith().clock, now: () => performance.now() + skippedMs };
  const client = clientWith({ endpoints, clock, timeoutMs: 3_600_000 });
  for (const hasEnded of [false, true]) {
    await client.kv.put("connected", "");
    proxy.hold();
    const granted = client.lease.grant(60);
    await expect.poll(async () => (await lease.list()).leases).toHaveLength(1);
    const [first] = (await lease.list()).leases;
    if (hasEnded) await lease.revoke(first!.id);
    skippedMs += 21_000;
    proxy.release();
    const { id } = await granted;
    expect(id !== first!.id).toBe(hasEnded);
    await lease.revoke(id);
  }
});

test("a user may not renew a lease of which one key among thousands is another's", async () => {
  const own = await startEtcd({ memory: true, "bcrypt-cost": "4" });
  onTestFinished(() => own.close());
  const { auth, kv, lease } = own.client.client;
  const { id } = await lease.grant(600);
  for (let part = 0; part < 50; part++) {
    await kv.txn({ success: Array.from({ length: 128 }, (_, i) => op.put(`a/${part}/${i}`, "", { lease: id })) });
  }
  for (const name of ["root", "ada"]) {
    await auth.roleAdd(name);
    await auth.userAdd(name, name);
    await auth.userGrantRole(name, name);
  }
  await auth.roleGrantPermission("ada", { type: "READWRITE", key: "a/", prefix: true });
  await auth.enable();
  const as = (username: string) =>
    clientWith({ endpoints: own.endpoints, credentials: { username, password: username } });
  expect((await as("ada").lease.keepAliveOnce(id)).ttl).toBe(600);
  await as("root").kv.put("z", "", { lease: id });
  await expect(as("ada").lease.keepAliveOnce(id)).rejects.toMatchObject({ reason: "permissionDenied" });
});

test("the election service goes on reporting to an observer after a value that fills its stream", async () => {
  const { kv } = etcd.client.client;
  await kv.put("job/1", new Uint8Array(1 << 20));
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const request = { method: "POST", body: JSON.stringify({ name: btoa("job") }), signal: stop.signal };
  const { body } = await fetch(`http://127.0.0.1:${portOf()}/v3/election/observe`, request);
  await kv.put("job/1", "second");
  let text = "";
  for await (const piece of body!) {
    text += Buffer.from(piece);
    if (text.split("\n").length > 2) break;
  }
  expect(JSON.parse(text.split("\n")[1]!).result.kv.value).toBe(btoa("second"));
});

test("with an empty --auth-token, a call with any token is refused and does not wait", async () => {
  const own = await startEtcd({ memory: true, "bcrypt-cost": "4", "auth-token": "" });
  onTestFinished(() => own.close());
  const { auth, kv } = clientWith({ endpoints: own.endpoints });
  await auth.userAdd("root", "root");
  await auth.userGrantRole("root", "root");
  await auth.enable();
  await expect(kv.get("a", { metadata: [["token", "any.1"]] })).rejects.toMatchObject({ reason: "invalidAuthToken" });
});
