/** Leases, watches, locks and elections as users of the npm package `etcd3` know them. See etcd3-keys.test.ts. */

import { type EventEmitter, once } from "node:events";
import * as library from "etcd3";
import { type Campaign, ElectionObserver, Etcd3, EtcdLeaseInvalidError, EtcdLockFailedError, LeaseState } from "etcd3";
import { beforeEach, describe, expect, it } from "vitest";
import { client, header, server, testEveryMethodOf, text } from "./etcd3-client.js";

testEveryMethodOf([
  "Namespace",
  "Lease",
  "LeaseClient",
  "Lock",
  "WatchBuilder",
  "Watcher",
  "WatchClient",
  "Election",
  "ElectionObserver",
  "Campaign",
]);

beforeEach(async () => {
  await client.delete().all();
});

/** Waits for so many events of these names; each as its name and its values. */
function collect(emitter: EventEmitter, names: readonly string[], count: number): Promise<unknown[][]> {
  const seen: unknown[][] = [];
  return new Promise((resolve) => {
    for (const name of names) {
      emitter.on(name, (...values: unknown[]) => {
        if (seen.push([name, ...values]) === count) resolve(seen.slice());
      });
    }
  });
}

describe("lease", () => {
  it("is granted at once, takes keys with it, and is revoked", async () => {
    const lease = client.lease(600);
    expect([lease.state, lease.revoked()]).toEqual([LeaseState.Pending, false]);
    const { header } = await lease.put("k").value("v");
    expect(lease.state).toBe(LeaseState.Alive);
    const id = await lease.grant();
    expect((await client.get("k").exec()).kvs).toMatchObject([{ lease: id, mod_revision: header.revision }]);
    await lease.revoke();
    expect([lease.state, lease.revoked(), await client.get("k")]).toEqual([LeaseState.Revoked, true, null]);
    await lease.revoke();
    expect(() => client.lease(0)).toThrow(new RangeError("The TTL in an etcd lease must be at least 1 second. Got: 0"));
  });

  it("is renewed by itself, and says so", async () => {
    const lease = client.lease(3);
    const names = ["keepaliveEstablished", "keepaliveFired", "keepaliveSucceeded"];
    const id = await lease.grant();
    expect(await collect(lease, names, 5)).toEqual([
      ["keepaliveEstablished"],
      ["keepaliveFired"],
      ["keepaliveSucceeded", { header, ID: id, TTL: "3" }],
      ["keepaliveFired"],
      ["keepaliveSucceeded", { header, ID: id, TTL: "3" }],
    ]);
    lease.release();
    expect(lease.revoked()).toBe(true);
    expect((await client.leaseClient.leaseTimeToLive({ ID: id })).grantedTTL).toBe("3");
  });

  it("is renewed by hand, and lost when etcd has it no more", async () => {
    const lease = client.lease(600, { autoKeepAlive: false });
    const id = await lease.grant();
    expect(await lease.keepaliveOnce()).toEqual({ header, ID: id, TTL: "600" });
    await client.leaseClient.leaseRevoke({ ID: id });
    const lost = once(lease, "lost");
    await expect(lease.keepaliveOnce()).rejects.toThrow(EtcdLeaseInvalidError);
    expect(await lost).toEqual([new EtcdLeaseInvalidError(id)]);
    expect(lease.revoked()).toBe(true);
  });

  it("tells that it is lost when a write shows it", async () => {
    const lease = client.lease(600, { autoKeepAlive: false });
    await client.leaseClient.leaseRevoke({ ID: await lease.grant() });
    const lost = once(lease, "lost");
    await expect(lease.put("k").value("v").exec()).rejects.toThrow(EtcdLeaseInvalidError);
    expect(await lost).toEqual([expect.any(EtcdLeaseInvalidError)]);
  });

  it("leaseClient: the service itself", async () => {
    const { ID: id, ...granted } = await client.leaseClient.leaseGrant({ ID: 77, TTL: 600 });
    expect({ id, ...granted }).toEqual({ header, id: "77", TTL: "600", error: "" });
    await client.put("k").value("v").lease(id);
    expect(await client.leaseClient.leaseTimeToLive({ ID: id, keys: true })).toEqual({
      header,
      ID: id,
      TTL: text,
      grantedTTL: "600",
      keys: [Buffer.from("k")],
    });
    expect((await client.leaseClient.leaseLeases()).leases).toContainEqual({ ID: id });
    const stream = await client.leaseClient.leaseKeepAlive();
    const answer = new Promise((resolve) => stream.on("data", resolve));
    stream.write({ ID: id });
    expect(await answer).toEqual({ header, ID: id, TTL: "600" });
    stream.end();
    expect(await client.leaseClient.leaseRevoke({ ID: id })).toEqual({ header });
    await expect(client.leaseClient.leaseRevoke({ ID: id })).rejects.toThrow("etcdserver: requested lease not found");
  });
});

describe("watch", () => {
  it("tells of writes and deletions, with what was there before", async () => {
    const watcher = await client.watch().prefix("w/").withPreviousKV().create();
    const seen = collect(watcher, ["put", "delete", "data"], 6);
    const { revision } = (await client.put("w/k").value("1")).header;
    await client.put("other").value("1");
    await client.put("w/k").value("2");
    await client.delete().key("w/k");
    const [key, none] = [Buffer.from("w/k"), Buffer.alloc(0)];
    const pair = { key, create_revision: revision, mod_revision: revision, version: "1", lease: "0" };
    const first = { ...pair, value: Buffer.from("1") };
    const second = { ...first, value: Buffer.from("2"), mod_revision: String(Number(revision) + 2), version: "2" };
    const deleted = {
      ...pair,
      value: none,
      create_revision: "0",
      mod_revision: String(Number(revision) + 3),
      version: "0",
    };
    const data = (type: string, kv: object, previous: object | null) => {
      const response = { header, watch_id: watcher.id, created: false, canceled: false, compact_revision: "0" };
      const events = [{ type, kv, prev_kv: previous }];
      return ["data", { ...response, cancel_reason: "", fragment: false, events }];
    };
    expect(await seen).toEqual([
      ["put", first, null],
      data("Put", first, null),
      ["put", second, first],
      data("Put", second, first),
      ["delete", deleted, second],
      data("Delete", deleted, second),
    ]);
    expect(String(watcher.lastRevision())).toBe(String(Number(revision) + 4));
    await watcher.cancel();
  });

  it("begins in the past, and leaves out what is not wanted", async () => {
    const { revision } = (await client.put("a").value("1")).header;
    await client.delete().key("a");
    await client.put("b").value("2");
    const both = await client.watch().inRange({ start: "a", end: "c" }).startRevision(revision).create();
    expect((await collect(both, ["put", "delete"], 3)).map(([name]) => name)).toEqual(["put", "delete", "put"]);
    const deletions = client.watch().inRange({ start: "a", end: "c" }).startRevision(revision).only("delete").watcher();
    const writes = client.watch().key("b").startRevision(revision).ignore("put").watcher();
    const [deletion, write] = await Promise.all([once(deletions, "delete"), once(writes, "put")]);
    expect([deletion[0], write[0]]).toMatchObject([{ key: Buffer.from("a") }, { key: Buffer.from("b") }]);
    await Promise.all([both.cancel(), deletions.cancel(), writes.cancel()]);
  });

  it("tells when it is asked for, there, and over", async () => {
    const other = new Etcd3({ hosts: server.endpoint });
    const watcher = other.watch().key("k").watcher();
    expect(watcher.id).toBeNull();
    const events = collect(watcher, ["connecting", "connected", "end"], 3);
    await once(watcher, "connected");
    expect(watcher.id).toEqual(text);
    await watcher.cancel();
    expect(await events).toMatchObject([
      ["connecting", { key: Buffer.from("k"), progress_notify: true }],
      ["connected", { header, watch_id: text, created: true, canceled: false, events: [] }],
      ["end"],
    ]);
    other.close();
  });

  it("ends with an error where the past is compacted", async () => {
    const { revision } = (await client.put("k").value("1")).header;
    const { header } = await client.put("k").value("2");
    await client.kv.compact({ revision: header.revision });
    const watcher = client.watch().key("k").startRevision(revision).watcher();
    const [error] = (await once(watcher, "error", {}).catch((thrown: unknown) => [thrown])) as [Error];
    expect(error).toBeInstanceOf(library.EtcdError);
    expect(error.message).toMatch(/^Watcher canceled: /);
  });

  it("watchClient: the service itself", async () => {
    const stream = await client.watchClient.watch();
    const created = new Promise((resolve) => stream.on("data", resolve));
    stream.write({ create_request: { key: Buffer.from("k") } });
    expect(await created).toMatchObject({ header, watch_id: "0", created: true });
    const event = new Promise((resolve) => stream.on("data", resolve));
    await client.put("k").value("v");
    expect(await event).toMatchObject({ events: [{ type: "Put", kv: { value: Buffer.from("v") } }] });
    stream.on("error", () => {});
    stream.cancel();
  });
});

describe("lock", () => {
  it("has one holder at a time", async () => {
    const lock = client
      .lock("l")
      .ttl(60)
      .options({ deadline: Date.now() + 600_000 });
    expect(await lock.leaseId()).toBeNull();
    expect(() => lock.release()).toThrow("Attempted to release a lock which was not acquired");
    expect(await lock.acquire()).toBe(lock);
    expect((await client.get("l").exec()).kvs).toMatchObject([{ lease: await lock.leaseId(), value: Buffer.alloc(0) }]);
    expect(() => lock.ttl(1)).toThrow("Cannot set a lock TTL after acquiring the lock");
    await expect(client.lock("l").acquire()).rejects.toThrow(new EtcdLockFailedError("Failed to acquire a lock on l"));
    await lock.release();
    expect(await client.lock("l").do(() => client.get("l").exists())).toBe(true);
    await expect(client.lock("l").do(() => Promise.reject(new Error("own")))).rejects.toThrow("own");
    expect(await client.get("l").exists()).toBe(false);
  });
});

describe("election", () => {
  it("has the oldest candidate lead", async () => {
    const election = client.election("e", 60);
    expect([election.name, await election.leader()]).toEqual(["e", undefined]);
    const first = election.campaign("one");
    expect(await first.wait()).toBe(first);
    expect(await client.getAll().prefix("election/e/")).toEqual({ [await first.getCampaignKey()]: "one" });
    const second = election.campaign("two");
    await second.proclaim("zwei");
    expect(await election.leader()).toBe("one");
    await first.proclaim("eins");
    expect(await election.leader("buffer")).toEqual(Buffer.from("eins"));
    const elected = once(second, "elected");
    await first.resign();
    await elected;
    expect(await election.leader()).toBe("zwei");
    await expect(first.proclaim("three")).rejects.toThrow(library.NotCampaigningError);
    await second.resign();
  });

  it("tells who leads", async () => {
    const election = client.election("o");
    const observer = await election.observe();
    expect([observer.hasLeader, observer.leader()]).toEqual([false, undefined]);
    const change = async (what: () => unknown): Promise<unknown> => {
      const changed = once(observer, "change");
      await what();
      return (await changed)[0];
    };
    const campaign = election.campaign("one");
    expect(await change(() => campaign.wait())).toBe("one");
    expect(await change(() => campaign.proclaim("two"))).toBe("two");
    expect([observer.hasLeader, observer.leader(), observer.leader("buffer")]).toEqual([
      true,
      "two",
      Buffer.from("two"),
    ]);
    expect(await change(() => campaign.resign())).toBeUndefined();
    await observer.cancel();
    const other = new ElectionObserver(client.namespace("election/o/"));
    await once(
      other.on("change", () => {}),
      "change",
    );
    await other.cancel();
  });

  it("is over for a candidate whose lease is lost", async () => {
    const revoke = async (campaign: Campaign): Promise<void> => {
      await campaign.wait();
      const key = await campaign.getCampaignKey();
      await client.leaseClient.leaseRevoke({ ID: key.slice(key.lastIndexOf("/") + 1) });
    };
    const waiting = client.election("lost", 1).campaign("one");
    const failed = new Promise((resolve) => waiting.on("error", resolve));
    await revoke(waiting);
    expect(await failed).toBeInstanceOf(EtcdLeaseInvalidError);
    const speaking = client.election("lost").campaign("one");
    await revoke(speaking);
    await expect(speaking.proclaim("two")).rejects.toThrow(library.NotCampaigningError);
  });
});

it("namespace: everything below a prefix", async () => {
  const inner = client.namespace("a/").namespace("b/");
  expect(inner.prefix).toEqual(Buffer.from("a/b/"));
  const watcher = await inner.watch().prefix("").create();
  const seen = collect(watcher, ["put", "delete"], 4);
  await inner.put("k").value("1");
  expect([await inner.get("k"), await client.get("a/b/k")]).toEqual(["1", "1"]);
  await client.put("a/c").value("");
  expect(await inner.getAll()).toEqual({ k: "1" });
  expect((await inner.if("k", "Value", "==", "1").then(inner.put("k").value("2")).commit()).succeeded).toBe(true);
  await inner.stm().transact(async (tx) => tx.put("k").value(`${await tx.get("k")}3`));
  expect(await client.get("a/b/k")).toBe("23");
  await inner.lock("l").do(async () => expect(await client.get("a/b/l").exists()).toBe(true));
  const lease = inner.lease(60);
  await lease.put("m").value("");
  expect(await client.getAll().prefix("a/b/").keys()).toEqual(["a/b/k", "a/b/m"]);
  await lease.revoke();
  const campaign = inner.election("e").campaign("one");
  await campaign.wait();
  expect(await campaign.getCampaignKey()).toMatch(/^a\/b\/election\/e\/\d+$/);
  await campaign.resign();
  expect((await seen).map(([name, kv]) => `${name} ${(kv as { key: Buffer }).key}`)).toEqual([
    "put k",
    "put k",
    "put k",
    "put l",
  ]);
  await watcher.cancel();
  expect((await inner.delete().all()).deleted).toBe("1");
  expect(inner.range("k").start).toEqual(Buffer.from("k"));
});
