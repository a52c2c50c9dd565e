/** Locks, elections and announcements when leases are revoked and keys deleted, against our member and Go etcd. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import {
  connect,
  Election,
  type Etcd,
  type HeldLeadership,
  type KeyValue,
  Mutex,
  Session,
  toText,
} from "@etcd-ts/client";
import { Etcd3 } from "@etcd-ts/client/compat/etcd3";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { ourMember, type Server, subject } from "../../harness/contract/client-servers.js";
import { repository } from "../../harness/repository.js";

async function aborted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, "abort");
}

describe(`recipes with ${subject.name}`, () => {
  let server: Server;
  let etcd: Etcd;
  /** Long enough that no test can pass because a lease ran out or was renewed. */
  const ttl = 3600;

  beforeAll(async () => {
    server = await subject.start();
    etcd = connect(server.endpoint, { timeoutMs: 20_000 });
  });
  afterAll(async () => {
    etcd?.close();
    await server?.close();
  });

  /** The keys of a queue, oldest first, once there are so many. */
  async function queueOf(name: string, count: number): Promise<readonly KeyValue[]> {
    for (;;) {
      const { kvs } = await etcd.client.kv.get(`${name}/`, { prefix: true, sort: { by: "CREATE", order: "ASCEND" } });
      if (kvs.length === count) return kvs;
    }
  }

  it.each(["lock", "campaign"])("%s: a waiter whose lease was revoked goes to the end of the queue", async (name) => {
    const take = (value: string) => (name === "lock" ? etcd.lock(name, { ttl }) : etcd.campaign(name, value, { ttl }));
    const a = await take("a");
    const b = take("b");
    await queueOf(name, 2);
    const c = take("c");
    await etcd.client.lease.revoke((await queueOf(name, 3))[1]!.lease);
    await a.release();
    const second = await Promise.race([b, c]);
    expect(second).toBe(await c);
    await queueOf(name, 2);
    await second.release();
    expect(await etcd.commit({ if: [(await b).fence] })).toBe(true);
    await (await b).release();
  });

  it("Mutex and Election reject a waiter whose key is gone, and give a waiter no fence", async () => {
    const [a, b] = await Promise.all([Session.create(etcd.client, { ttl }), Session.create(etcd.client, { ttl })]);
    await new Mutex(a, "mutex").lock();
    await new Election(a, "election").campaign("a");
    const [mutex, election] = [new Mutex(b, "mutex"), new Election(b, "election")];
    const waits = Promise.allSettled([mutex.lock(), election.campaign("b")]);
    await Promise.all([queueOf("mutex", 2), queueOf("election", 2)]);
    expect([await etcd.commit({ if: [mutex.isOwner()] }), election.leadership]).toEqual([false, undefined]);
    await b.close();
    await a.close();
    expect(await waits).toMatchObject([
      { reason: { reason: "sessionExpired" } },
      { reason: { reason: "sessionExpired" } },
    ]);
  });

  it("etcd3's campaigns fail when their key is gone, waiting or leading", async () => {
    const client = new Etcd3({ hosts: server.endpoint });
    onTestFinished(() => client.close());
    const election = client.election("compat", ttl);
    const a = await election.campaign("a").wait();
    const b = election.campaign("b");
    await queueOf("election/compat", 2);
    const c = election.campaign("c");
    const failed = expect(b.wait()).rejects.toThrow(/lease/i);
    await etcd.client.lease.revoke((await queueOf("election/compat", 3))[1]!.lease);
    await a.resign();
    await Promise.all([failed, c.wait()]);
    const deposed = once(c, "error");
    await etcd.client.kv.delete(await c.getCampaignKey());
    await deposed;
    await etcd.client.kv.put("election/compat/data", "x");
    await expect(election.campaign("d").wait()).rejects.toThrow('"election/compat/data"');
  });

  it("tells holders when their key is deleted, but not when they release it", async () => {
    const session = await Session.create(etcd.client, { ttl });
    const [mutex, election, unlocked] = [
      new Mutex(session, "gone/m"),
      new Election(session, "gone/e"),
      new Mutex(session, "u"),
    ];
    await Promise.all([mutex.lock(), election.campaign("a"), unlocked.lock()]);
    const { signal } = unlocked;
    await unlocked.unlock();
    const holders = [mutex, election, await etcd.lock("gone/l", { ttl }), await etcd.campaign("gone/c", "a", { ttl })];
    expect(holders.map((holder) => holder.isHeld())).toEqual([true, true, true, true]);
    await etcd.client.kv.delete("gone/", { prefix: true });
    await Promise.all(holders.map(({ signal }) => aborted(signal)));
    for (const holder of holders)
      expect([holder.isHeld(), holder.signal.reason.reason]).toEqual([false, "ownershipLost"]);
    expect(signal.aborted).toBe(false);
    await session.close();
  });

  it.each([
    ["lock", "ctl-lock"],
    ["elect", "ctl-elect", "me"],
  ])("etcdctl %s ends when its key is deleted", async (...args) => {
    const child = spawn(process.execPath, [join(repository, "bin/etcdctl"), "--endpoints", server.endpoint, ...args]);
    onTestFinished(() => void child.kill("SIGKILL"));
    await once(child.stdout, "data");
    await etcd.client.kv.delete(`${args[1]}/`, { prefix: true });
    expect(await once(child, "exit")).toEqual([1, null]);
  });

  it("puts an announcement again when its key is deleted", async () => {
    const hosts = etcd.keyspace("hosts/");
    const announcement = await etcd.announce("hosts/one", "here", { ttl });
    for (let i = 0; i < 2; i++) {
      expect(await hosts.delete("one")).toBe(true);
      for await (const state of hosts.follow()) if (state.get("one") === "here") break;
    }
    await announcement.release();
    expect(await hosts.get("one")).toBeUndefined();
  });

  it("names a key without a lease that blocks a queue, and leaves nothing behind", async () => {
    await etcd.keyspace("orders/").put("17", "tea");
    const error = { reason: "foreignKey", message: expect.stringContaining('"orders/17"') };
    await expect(etcd.lock("orders")).rejects.toMatchObject(error);
    await expect(etcd.tryLock("orders")).rejects.toMatchObject(error);
    await expect(etcd.campaign("orders", "a")).rejects.toMatchObject(error);
    const leaders = etcd.leader("orders");
    expect((await leaders.next()).value).toBe("tea");
    await leaders.return();
    expect((await queueOf("orders", 1)).map(({ key }) => toText(key))).toEqual(["orders/17"]);
    await using _held = await etcd.lock("behind");
    await etcd.client.kv.put("behind/data", "x");
    await expect(etcd.lock("behind")).rejects.toThrow('"behind/data"');
  });

  it("keeps a lock apart from those whose names are nested under its own", async () => {
    const nested = (from: number) =>
      Promise.all(Array.from({ length: 20 }, (_, i) => etcd.lock(`tree/${from + i}`, { ttl, holder: "inner" })));
    const inner = await nested(0);
    const first = await etcd.tryLock("tree", { ttl, holder: "outer" });
    expect(first).toBeDefined();
    inner.push(...(await nested(20)));
    expect(await etcd.tryLock("tree")).toBeUndefined();
    await expect(etcd.lock("tree", { timeoutMs: 1000 })).rejects.toThrow('held by "outer"');
    const waiting = etcd.lock("tree", { ttl });
    await first?.release();
    await using second = await waiting;
    expect([second, ...inner].every((held) => held.isHeld())).toBe(true);
    await Promise.all(inner.map((held) => held.release()));
  });

  it("does not report the leader of an election with a nested name", async () => {
    await using _before = await etcd.campaign("region/a", "inner", { ttl });
    const election = new Election({ client: etcd.client, leaseId: 0n }, "region");
    await expect(election.leader()).rejects.toMatchObject({ reason: "electionNoLeader" });
    const [leaders, observed] = [etcd.leader("region"), election.observe()];
    const firstObserved = observed.next();
    expect((await leaders.next()).value).toBeUndefined();
    await using _after = await etcd.campaign("region/b", "inner", { ttl });
    await using _outer = await etcd.campaign("region", "outer", { ttl });
    expect((await leaders.next()).value).toBe("outer");
    expect(toText((await firstObserved).value.kv.value)).toBe("outer");
    expect(toText((await election.leader()).kv.value)).toBe("outer");
    await Promise.all([leaders.return(), observed.return()]);
  });

  it("names the lock and its holder in a timeout", async () => {
    await using _held = await etcd.lock("busy", { holder: "host-1" });
    const [{ key }] = (await queueOf("busy", 1)) as [KeyValue];
    const message = expect.stringMatching(`waiting for "busy".* held by "host-1" \\(key "${toText(key)}"\\)`);
    await expect(etcd.lock("busy", { timeoutMs: 300 })).rejects.toMatchObject({ code: 4, message });
  });

  it("leads again after each lost term, until it is stopped or its work fails", async () => {
    const stop = new AbortController();
    const terms: HeldLeadership[] = [];
    const work = async (term: HeldLeadership): Promise<void> => {
      if (terms.push(term) === 1) await term.release();
      else if (terms.length === 2) await etcd.client.kv.delete("lead/", { prefix: true });
      else stop.abort(new Error("enough"));
      await aborted(term.signal);
      term.signal.throwIfAborted();
    };
    await expect(etcd.lead("lead", "a", work, { ttl, signal: stop.signal })).rejects.toThrow();
    expect(terms.map((term) => term.isHeld())).toEqual([false, false, false]);
    await expect(etcd.lead("lead", "a", () => Promise.reject(new Error("a bug")))).rejects.toThrow("a bug");
    expect((await etcd.client.kv.get("lead/", { prefix: true })).count).toBe(0);
  });

  // Go's service elects a candidate whose lease has ended.
  it.runIf(subject === ourMember)("the election service elects nobody whose lease was revoked", async () => {
    const campaign = async (lease: bigint) => {
      const body = JSON.stringify({ name: btoa("service"), lease: String(lease) });
      return (await fetch(`${server.endpoint}/v3/election/campaign`, { method: "POST", body })).json();
    };
    const [a, b] = await Promise.all([etcd.client.lease.grant(ttl), etcd.client.lease.grant(ttl)]);
    await campaign(a.id);
    const second = campaign(b.id);
    await queueOf("service", 2);
    await etcd.client.lease.revoke(b.id);
    await etcd.client.kv.delete("service/", { prefix: true });
    expect(await second).toMatchObject({ message: "mutex: session is expired" });
  });
});
