/** Writes that must be safe as they look: updates, fences, announcements and refusals, against our member and Go etcd. */

import { connect, Election, json, Mutex, op, Session, stm } from "@etcd-ts/client";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { subject } from "../../harness/contract/client-servers.js";

const ttl = 600;

describe(`safe writes with ${subject.name}`, () => {
  let server;
  let etcd;
  let raw;

  beforeAll(async () => {
    server = await subject.start();
    etcd = connect(server.endpoint, { timeoutMs: 0 });
    raw = etcd.keyspace("k/");
  });
  afterAll(async () => {
    etcd?.close();
    await server?.close();
  });

  it("update changes only what its callback has changed, or nothing", async () => {
    const keys = etcd.keyspace("k/", json(z.object({ n: z.number(), t: z.number().transform((t) => t * 1000) })));
    await raw.put("a", '{"n":1,"t":5,"id":7587869753155469573}');
    expect((await keys.update("a", (old) => ({ ...old, n: 2 }))).value).toEqual({ n: 2, t: 5000 });
    await expect(keys.update("a", (old) => ({ n: 3, t: old.t + 1 }))).rejects.toThrow('"t" would not be read');
    expect((await raw.get("a")).value).toBe('{"n":2,"t":5,"id":7587869753155469573}');
  });

  it("a limiter made with update admits as many as its limit", async () => {
    const admit = () => etcd.keyspace("k/", json()).update("limit", (n = 0) => (n < 4 ? n + 1 : undefined));
    expect((await Promise.all(Array.from({ length: 10 }, admit))).filter(Boolean)).toHaveLength(4);
  });

  let runs = 0;
  const writes = {
    put: (lock) => raw.put("f", "new", lock),
    "put with a ttl": (lock) => raw.put("f", "new", { ...lock, ttl }),
    "put with a condition": async (lock) => raw.put("f", "new", { ...lock, ifRevision: (await raw.get("f")).revision }),
    update: (lock) => raw.update("f", () => `new ${runs++}`, lock),
    delete: (lock) => raw.delete("f", lock),
    deleteAll: (lock) => etcd.keyspace("k/f").deleteAll(lock),
    "commit's then": (lock) => etcd.commit({ then: [raw.op.put("f", "new")] }, lock),
    "commit's else": (lock) => etcd.commit({ if: [raw.compare.absent("f")], else: [raw.op.delete("f")] }, lock),
    increment: (lock) => etcd.counter("k/f2").increment(lock),
    "increment in a window": (lock) => etcd.counter("k/f3", { ttl }).increment(lock),
    enqueue: (lock) => etcd.queue("k/f4").enqueue("job", lock),
    "kv.put": (lock) => etcd.client.kv.put("k/f", "new", lock),
    "kv.delete": (lock) => etcd.client.kv.delete("k/f", lock),
    "kv.txn": (lock) => etcd.client.kv.txn({ success: [op.put("k/f", "new")] }, lock),
    stm: (lock) => stm(etcd.client, (txn) => txn.put("k/f", "new"), lock),
  };
  const revision = async () => (await etcd.commitWithRevision({})).revision;

  it.each(Object.entries(writes))("a lock fences %s", async (_, write) => {
    const lock = await etcd.lock("lock", { ttl });
    const before = (await raw.put("f", "old")).revision;
    await write(lock);
    expect(await revision()).toBe(before + 1);
    // Its signal is not aborted now, as after a pause.
    await lock.release();
    const after = (await raw.put("f", "next holder's")).revision;
    runs = 0;
    await expect(write(lock)).rejects.toMatchObject({ name: "ConcurrencyError", reason: "ownershipLost" });
    expect([await revision(), runs <= 1]).toEqual([after, true]);
  });

  it("a fenced write gives the result that it gives without a fence", async () => {
    await using term = await etcd.campaign("term", "me", { ttl });
    const { revision } = await raw.put("r", "1", term);
    expect((await raw.get("r")).revision).toBe(revision);
    expect(await raw.put("r", "2", { ...term, ifRevision: 0 })).toBeUndefined();
    expect(await etcd.commit({ if: [raw.compare.absent("r")] }, term)).toBe(false);
    expect([await raw.delete("r", term), await raw.delete("r", term)]).toEqual([true, false]);
  });

  it("a mutex and an election fence too, and notice a deletion without being asked", async () => {
    const session = await Session.create(etcd.client, { ttl });
    const [mutex, election] = [new Mutex(session, "low/m"), new Election(session, "low/e")];
    await Promise.all([mutex.lock(), election.campaign("me")]);
    for (const held of [mutex, election]) await raw.put("m", "1", held);
    // All watches of a client share a stream, so this one's event comes after theirs.
    const last = await etcd.lock("last", { ttl });
    await etcd.keyspace("low/").deleteAll();
    await etcd.keyspace("last/").deleteAll();
    await expect.poll(() => last.isHeld()).toBe(false);
    await revision();
    expect([mutex.isHeld(), election.isHeld()]).toEqual([false, false]);
    for (const { fence } of [mutex, election])
      await expect(raw.put("m", "2", { fence })).rejects.toThrow("nothing was written");
    await session.close();
  });

  it("a spread of a mutex or an election fences as that of a lock does", async () => {
    const session = await Session.create(etcd.client, { ttl });
    const [mutex, election] = [new Mutex(session, "spread/m"), new Election(session, "spread/e")];
    await Promise.all([mutex.lock(), election.campaign("me")]);
    const all = [{ ...mutex }, { ...election }].flatMap((held) => [
      () => raw.put("s", "1", { ...held, ttl }),
      () => raw.deleteAll({ ...held, prefix: "s" }),
      () => etcd.queue("spread-jobs").enqueue("x", { ...held, delayMs: 5 }),
    ]);
    for (const write of all) await write();
    // The signals are not aborted now, as after a pause.
    await Promise.all([mutex.unlock(), election.resign()]);
    for (const write of all) await expect(write()).rejects.toMatchObject({ reason: "ownershipLost" });
    await session.close();
  });

  it("a lock of another cluster is refused, and stays held", async () => {
    const second = await subject.start({ "initial-cluster-token": "another" });
    onTestFinished(() => second.close());
    await using other = connect(second.endpoint, { timeoutMs: 0 });
    await using lock = await other.lock("lock", { ttl });
    await expect(raw.put("foreign", "v", lock)).rejects.toThrow("belongs to another cluster");
    expect([await raw.get("foreign"), lock.isHeld()]).toEqual([undefined, true]);
  });

  it("only a write that would detach an announced key is refused", async () => {
    const here = await etcd.announce("k/host", "up", { ttl });
    const down = raw.op.put("host", "down");
    await expect(etcd.commit({ then: [down] })).rejects.toThrow("is announced");
    await expect(raw.put("host", "down", { ttl: 3600 })).rejects.toThrow("is announced");
    await expect(raw.update("host", () => "down", { ttl: 3600 })).rejects.toThrow("is announced");
    await etcd.client.kv.put("k/host", "theirs");
    expect((await raw.update("host", (value) => `${value}!`)).value).toBe("theirs!");
    await here.release();
    expect(await etcd.commit({ then: [down] })).toBe(true);
  });

  it("an announcement changes its value, keeps it through a loss, and takes it along", async () => {
    const codec = json(z.object({ state: z.enum(["up", "draining"]) }));
    const hosts = etcd.keyspace("hosts/", codec);
    const here = await etcd.announce("hosts/a", { state: "up" }, { codec, ttl });
    const { lease } = await hosts.get("a");
    await expect(hosts.put("a", { state: "draining" })).rejects.toThrow("use the announcement's set");
    await expect(here.set({ state: "gone" })).rejects.toThrow("cannot be encoded");
    await Promise.all([here.set({ state: "up" }), here.set({ state: "draining" })]);
    expect(await hosts.get("a")).toMatchObject({ value: { state: "draining" }, lease });
    await etcd.client.lease.revoke(lease);
    await expect.poll(async () => (await hosts.get("a"))?.value.state).toBe("draining");
    await etcd.client.lease.revoke((await hosts.get("a")).lease);
    await here.set({ state: "up" });
    expect((await hosts.get("a")).value.state).toBe("up");
    await here.release();
    await expect(here.set({ state: "up" })).rejects.toThrow("released");
    expect(await hosts.get("a")).toBeUndefined();
    await hosts.put("a", { state: "up" });
  });

  it("permission denied names the user and the keys", async () => {
    const secured = await subject.start({ "bcrypt-cost": "4" });
    onTestFinished(() => secured.close());
    await using root = connect(secured.endpoint, { timeoutMs: 0 });
    for (const name of ["root", "ada"]) await root.client.auth.userAdd(name, "secret");
    await root.client.auth.userGrantRole("root", "root");
    await root.client.auth.enable();
    const credentials = { username: "ada", password: "secret" };
    await using ada = connect(secured.endpoint, { credentials, namespace: "app/", timeoutMs: 0 });
    const keys = ada.keyspace("k/");
    const calls = [keys.get("a"), keys.put("a", "v"), keys.count(), keys.watch().next(), ada.client.auth.userList()];
    calls.push(keys.put("a", "v", { ifRevision: 0 }));
    const errors = await Promise.all(calls.map((call) => call.catch((error) => error)));
    expect(
      errors.map(({ message }) => message.replace('etcdserver: permission denied: user "ada" may not ', "")),
    ).toEqual([
      'read "app/k/a"',
      'write "app/k/a"',
      'read the keys under "app/k/"',
      'watch the keys under "app/k/"',
      "call UserList",
      'do all of these: write "app/k/a", read "app/k/a"',
    ]);
    expect(errors).toMatchObject(Array(6).fill({ reason: "permissionDenied", code: 7, outcome: "notDone" }));
  });
});
