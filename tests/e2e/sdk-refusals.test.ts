/** The SDK's long-running calls while quotas and rate limits refuse their requests. */

import { randomBytes } from "node:crypto";
import { connect } from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";

const ttl = 600;
let server;
let root;
let app;

beforeAll(async () => {
  server = await startEtcd({ memory: true, "bcrypt-cost": 4 });
  const { auth } = server.client.client;
  await auth.roleAdd("all");
  await auth.roleGrantPermission("all", { type: "READWRITE", key: "/", prefix: true });
  for (const [user, role] of Object.entries({ root: "root", app: "all" })) {
    await auth.userAdd(user, "secret");
    await auth.userGrantRole(user, role);
  }
  await auth.enable();
  [root, app] = ["root", "app"].map((username) =>
    connect(server.endpoints, { credentials: { username, password: "secret" }, timeoutMs: 0 }),
  );
});
afterEach(() => root.client.quota.delete("q"));
afterAll(async () => {
  root.close();
  app.close();
  await server.close();
});

const limit = (rule) => root.client.quota.set("q", rule);
const violations = async () => Number((await root.client.quota.list())[0].violations);
const count = (prefix) => root.keyspace(prefix).count();

/** Resolves when the member has refused another request. */
async function refusal() {
  const before = await violations();
  await expect.poll(violations).toBeGreaterThan(before);
}

/** Uses up a rate limit for days. */
async function exhaustRate() {
  await limit({ user: "app", bytesPerSecond: 1 });
  await app.client.kv.put("/large", "x".repeat(500_000));
}

/** Uses up a limit of watchers. */
async function exhaustWatchers() {
  await limit({ user: "app", watchers: 1 });
  const watcher = app.client.watch("/other");
  await watcher.created;
  return watcher;
}

test("a standby that meets its rate limit when the leader resigns keeps its place, and leads", async () => {
  const first = await root.campaign("/e", "first", { ttl });
  const stop = new AbortController();
  const leading = app.lead("/e", "standby", () => stop.abort("led"), { ttl, signal: stop.signal }).catch((end) => end);
  await expect.poll(() => count("/e/")).toBe(2);
  await exhaustRate();
  await first.release();
  await refusal();
  expect([stop.signal.aborted, await count("/e/")]).toEqual([false, 1]);
  await root.client.quota.delete("q");
  expect(await leading).toBe("led");
});

test("without a watch, a waiter gets the lock and a holder learns of its loss", async () => {
  const watcher = await exhaustWatchers();
  const first = await root.lock("/l", { ttl });
  const waiting = app.lock("/l", { ttl });
  await refusal();
  await first.release();
  await using held = await waiting;
  await refusal();
  expect(held.isHeld()).toBe(true);
  await root.keyspace("/l/").deleteAll();
  await expect.poll(() => held.signal.reason?.reason).toBe("ownershipLost");
  await watcher.return();
});

test("watch and follow begin when a watcher is free", async () => {
  const watcher = await exhaustWatchers();
  const { revision } = await root.keyspace("/w/").put("a", "1");
  const loops = [app.keyspace("/w/").watch({ fromRevision: revision }), app.keyspace("/w/").follow()];
  const firsts = Promise.all(loops.map(async (loop) => (await loop.next()).value));
  await refusal();
  await refusal();
  await root.client.quota.delete("q");
  expect(await firsts).toMatchObject([{ entry: { key: "a" } }, new Map([["a", "1"]])]);
  await Promise.all([...loops, watcher].map((loop) => loop.return()));
});

test("a full prefix fails tryLock, and lock and announce wait for room", async () => {
  await root.keyspace("/full/").put("a", "");
  await limit({ prefix: "/full/", keys: 1 });
  await expect(app.tryLock("/full/l", { ttl })).rejects.toMatchObject({ quota: "q" });
  const waits = [app.lock("/full/l", { ttl }), app.announce("/full/here", "", { ttl })];
  await refusal();
  await root.client.quota.delete("q");
  const held = await Promise.all(waits);
  expect(await count("/full/")).toBe(3);
  await Promise.all(held.map((each) => each.release()));
});

test("a leader whose work meets a rate limit leads again", async () => {
  const stop = new AbortController();
  let terms = 0;
  const work = async () => {
    if (++terms === 2) return stop.abort("led again");
    await exhaustRate();
    await app.client.kv.get("/a").finally(() => root.client.quota.delete("q"));
  };
  await expect(app.lead("/again", "", work, { ttl, signal: stop.signal })).rejects.toBe("led again");
});

test("a lock waits while the database is full, and a reset disarms the alarm", async () => {
  await using full = await startEtcd({ memory: true, "quota-backend-bytes": 1_000_000, "log-level": "fatal" });
  const { client } = full;
  const fill = async () => {
    for (;;) await client.client.kv.put("large", randomBytes(100_000));
  };
  await expect(fill()).rejects.toMatchObject({ reason: "noSpace" });
  const grant = vi.spyOn(client.client.lease, "grantForSession");
  const stop = new AbortController();
  const waiting = client.lock("l", { ttl, signal: stop.signal }).catch((end) => end);
  await expect.poll(() => grant.mock.calls.length).toBeGreaterThan(1);
  stop.abort("still waiting");
  expect(await waiting).toBe("still waiting");
  await full.reset();
  expect((await client.client.maintenance.alarmList()).alarms).toEqual([]);
});
