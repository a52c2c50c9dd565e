/** What `@etcd-ts/client/compat/etcd3` does when a lease is refused or lost, or a connection breaks or is full. */

import { once } from "node:events";
import {
  Etcd3,
  EtcdLeaseInvalidError,
  EtcdLockFailedError,
  KVClient,
  LeaseClient,
  NotCampaigningError,
} from "@etcd-ts/client/compat/etcd3";
import { etcdForTests } from "@etcd-ts/server";
import * as hooks from "vitest";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { CuttableProxy } from "../../harness/network/proxy.js";

const etcd = etcdForTests(hooks);
const tooLongTtl = 1e10;
let proxy: CuttableProxy;
let client: Etcd3;

beforeEach(async () => {
  proxy = await CuttableProxy.start({ host: "127.0.0.1", port: Number(etcd.endpoints[0]!.split(":").at(-1)) });
  client = new Etcd3({ hosts: `127.0.0.1:${proxy.port}` });
});

afterEach(async () => {
  client.close();
  await proxy.close();
});

test("a lease that cannot be granted is lost, and needs no revocation", async () => {
  const lease = client.lease(tooLongTtl);
  expect(String(await once(lease, "lost"))).toContain("too large lease TTL");
  await expect(lease.revoke()).resolves.toBeUndefined();
});

test("a campaign fails when its lease cannot be granted", async () => {
  await expect(client.election("job", tooLongTtl).campaign("a").wait()).rejects.toThrow("too large lease TTL");
});

test("a lease reports a broken connection, and is renewed over the next", async () => {
  const lease = client.lease(600);
  await once(lease, "keepaliveEstablished");
  proxy.cut();
  const [[error]] = await Promise.all([once(lease, "keepaliveFailed"), once(lease, "keepaliveEstablished")]);
  expect(error).not.toBeInstanceOf(EtcdLeaseInvalidError);
  expect(lease.revoked()).toBe(false);
  await lease.revoke();
});

test("an observer finds the new leader although the change was compacted while it was disconnected", async () => {
  const { kv } = etcd.client.client;
  await kv.put("election/job/1", "first");
  const observer = await client.election("job").observe();
  await Promise.all([once(observer, "change"), kv.put("election/job/1", "watched")]);
  proxy.hold();
  await kv.delete("election/job/1");
  await kv.put("election/job/2", "second");
  await kv.compact((await kv.put("other", "")).header.revision);
  proxy.cut();
  const [, change] = await Promise.all([once(observer, "disconnected"), once(observer, "change")]);
  expect(change).toEqual(["second"]);
  await observer.cancel();
});

test("a raw stream sends the requests that had to wait for the connection", async () => {
  const stream = await client.watchClient.watch();
  let createdCount = 0;
  stream.on("data", () => createdCount++);
  for (let i = 0; i < 6; i++) stream.write({ create_request: { key: Buffer.alloc(1 << 20, "k") } });
  await expect.poll(() => createdCount).toBe(6);
  stream.cancel();
});

test("a prefetch that is refused fails the transaction, and not the process", async () => {
  await expect(client.stm({ prefetch: [""] }).transact((tx) => tx.get("").string())).rejects.toThrow(
    "key is not provided",
  );
});

function failRevocations() {
  const revoke = vi.spyOn(LeaseClient.prototype, "leaseRevoke").mockRejectedValue(new Error("reset"));
  onTestFinished(() => revoke.mockRestore());
  return revoke;
}

test("a lock is reported as held although the new lease cannot be revoked", async () => {
  await client.put("lock").value("");
  const revoke = failRevocations();
  await expect(client.lock("lock").acquire()).rejects.toThrow(EtcdLockFailedError);
  expect(revoke).toHaveBeenCalledOnce();
});

test("a proclamation reports a lost campaign although its lease cannot be revoked", async () => {
  const campaign = await client.election("lost").campaign("a").wait();
  const revoke = failRevocations();
  // The key is gone, and the campaign's watch has not reported that yet.
  const txn = vi.spyOn(KVClient.prototype, "txn").mockResolvedValueOnce({ succeeded: false, responses: [] });
  onTestFinished(() => txn.mockRestore());
  await expect(campaign.proclaim("b")).rejects.toThrow(NotCampaigningError);
  expect(revoke).toHaveBeenCalledOnce();
});
