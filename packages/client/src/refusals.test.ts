/** What the client repeats after a refusal that has had no effect, and how long it waits before that. */

import { auth, errorSpecs, etcdError, kv, lease, watch } from "@etcd-ts/api";
import { retries } from "@etcd-ts/api/services";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { EtcdClient } from "./client.js";
import { Etcd } from "./etcd/etcd.js";
import { toBytes, toText } from "./keys.js";
import { ScriptedServer } from "./testing/scripted-server.js";

const overloaded = { status: errorSpecs.requestTooManyRequests };
const credentials = { username: "u", password: "p" };
const ignore = () => {};

function setUp(options = {}) {
  const server = new ScriptedServer();
  const { transport, clock } = server;
  const client = new EtcdClient({ transport, clock, ...options });
  onTestFinished(() => client.close());
  return { server, clock, client, etcd: new Etcd(client) };
}

const gaps = (times) => times.slice(1).map((time, index) => time - times[index]);

describe.each([0, 0.5])("with the random number %d, pauses after too many requests double", (random) => {
  const pauses = [50, 100, 200, 400, 800, 1000, 1000].map((ms) => ms * (0.5 + random / 2));

  async function gapsOf(options, start) {
    const world = setUp(options);
    world.clock.random = () => random;
    const times = start(world);
    await world.clock.advance(3000);
    return gaps(times).slice(0, pauses.length);
  }

  it("for a write whose first attempt is in doubt", async () => {
    const resend = ({ server, client }) => {
      server.unary(retries.position, { position: "1.1.1", keyPrefix: "p", headersMatch: true });
      client.kv.put("k", "v").catch(ignore);
      return server.decide(kv.put, (_, index) => (index === 0 ? { status: errorSpecs.timeout } : overloaded));
    };
    expect((await gapsOf({ retryWrites: true }, resend)).slice(1)).toEqual(pauses.slice(0, -1));
  });

  it("for the logins of many calls together", async () => {
    const logIn = ({ server, client, clock }) => {
      for (let ms = 0; ms < 100; ms += 30)
        clock.setTimer(ms, () => client.kv.get("k", { timeoutMs: 60_000 }).catch(ignore));
      return server.decide(auth.authenticate, () => overloaded);
    };
    expect(await gapsOf({ credentials }, logIn)).toEqual(pauses);
  });

  it.each([
    ["a lock", (etcd) => etcd.lock("a")],
    ["a campaign", (etcd) => etcd.campaign("a", "b")],
    ["a lease", (etcd) => etcd.lease()],
    ["an announcement", (etcd) => etcd.announce("a", "b")],
  ])("for the grant of %s", async (_, begin) => {
    const grant = ({ server, etcd }) => {
      const times = server.decide(lease.leaseGrant, () => overloaded);
      begin(etcd).catch(ignore);
      return times;
    };
    expect(await gapsOf({}, grant)).toEqual(pauses);
  });

  it("for the terms of a leader whose work is refused", async () => {
    const lead = ({ server, etcd }) => {
      server.unary(lease.leaseGrant, { id: 1n, ttl: 60 });
      server.unary(lease.leaseRevoke, {});
      server.stream(lease.leaseKeepAlive);
      server.stream(watch.watch);
      etcd.lead("a", "b", () => Promise.reject(etcdError("requestTooManyRequests"))).catch(ignore);
      return server.decide(kv.txn, () => ({ header: { revision: 2 }, succeeded: true }));
    };
    expect((await gapsOf({}, lead)).slice(0, 5)).toEqual(pauses.slice(1, 6));
  });
});

it("a write that an overloaded member refuses fails at once", async () => {
  const { server, client } = setUp();
  const puts = server.unary(kv.put, overloaded);
  await expect(client.kv.put("k", "v")).rejects.toMatchObject({ reason: "requestTooManyRequests", outcome: "notDone" });
  expect(puts).toHaveLength(1);
});

it.each([
  ["a view", async (keys) => [...(await keys.view()).keys()]],
  ["follow", async (keys) => [...(await keys.follow().next()).value.keys()]],
  [
    "a watch with the current state",
    async (keys) => {
      const changes = keys.watch({ withCurrent: true });
      return [(await changes.next()).value.entry.key, (await changes.next()).value.entry.key];
    },
  ],
])("%s repeats only the page that was refused", async (_, read) => {
  const { server, clock, etcd } = setUp();
  const streams = server.stream(watch.watch);
  const page = (key, more) => ({ header: { revision: 5 }, kvs: [{ key: toBytes(key) }], more });
  const pages = server.unary(kv.range, page("/a", true), overloaded, overloaded, page("/b", false));
  const keys = read(etcd.keyspace("/"));
  await clock.advance(0);
  streams[0]?.send({ header: { revision: 5 }, watchId: 1n, created: true });
  await clock.advance(200);
  expect(pages.map(({ key, revision }) => `${toText(key)}@${revision}`)).toEqual(["/@0", ...Array(3).fill("/a\0@5")]);
  expect(await keys).toEqual(["a", "b"]);
});

describe("a call that changes of users and roles overtake", () => {
  const overtaken = { status: errorSpecs.authOldRevision };
  const [simple, jwt] = ["abc.17", "abc.def.ghi"];

  it.each([
    ["a password and a simple token", { credentials }, simple, 1],
    ["a password and a JWT", { credentials }, jwt, 11],
    ["a given simple token", { credentials: { token: simple } }, "", 0],
    ["a certificate", {}, "", 0],
  ])("is repeated with %s", async (_, options, token, loginCount) => {
    const { server, clock, client } = setUp(options);
    const logins = server.unary(auth.authenticate, { token });
    const puts = server.unary(kv.put, ...Array(10).fill(overtaken), {});
    const written = vi.fn();
    client.kv.put("k", "v").then(written, ignore);
    await clock.advance(300);
    await expect.poll(() => puts.length, { interval: 1 }).toBe(11);
    await clock.advance(0);
    expect([written.mock.calls.length, logins.length]).toEqual([1, loginCount]);
  });

  it("is repeated if it is the login", async () => {
    const { server, clock, client } = setUp({ credentials });
    server.unary(auth.authenticate, overtaken, { token: jwt });
    server.unary(kv.put, { header: { revision: 2 } });
    const put = client.kv.put("k", "v");
    await clock.advance(100);
    expect((await put).header.revision).toBe(2);
  });

  it.each([
    ["at its deadline", {}, { timeoutMs: 110 }, 5],
    ["at once with a given JWT", { credentials: { token: jwt } }, {}, 1],
    ["soon with a JWT in its metadata", { credentials }, { metadata: [["token", jwt]] }, 4],
  ])("fails %s", async (_, options, call, putCount) => {
    const { server, clock, client } = setUp(options);
    server.unary(auth.authenticate, { token: simple });
    const puts = server.unary(kv.put, overtaken);
    const error = client.kv.put("k", "v", call).catch((thrown) => thrown);
    await clock.advance(200);
    expect(await error).toMatchObject({ reason: "authOldRevision", outcome: "notDone" });
    expect(puts).toHaveLength(putCount);
  });
});

it("takes a timeout for what it is when a proxy has replaced its code", async () => {
  const { server, clock, client } = setUp();
  const timeout = { status: { code: 2, message: errorSpecs.timeout.message } };
  server.unary(kv.put, timeout);
  server.unary(kv.range, timeout, { count: 1 });
  await expect(client.kv.put("k", "v")).rejects.toMatchObject({ reason: "timeout", outcome: "unknown" });
  const read = client.kv.get("k");
  await clock.advance(100);
  expect((await read).count).toBe(1);
});
