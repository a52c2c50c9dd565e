import { getEventListeners } from "node:events";
import { auth, errorSpecs, kv, lease, type Outcome, type Reason, watch } from "@etcd-ts/api";
import type { Status } from "@etcd-ts/grpc";
import { describe, expect, it } from "vitest";
import { EtcdClient } from "./client.js";
import { ScriptedServer } from "./testing/scripted-server.js";

function refusal(reason: Reason): { status: Status } {
  const { code, message } = errorSpecs[reason];
  return { status: { code: code as Status["code"], message } };
}

const unavailable = { status: { code: 14, message: "the connection is lost" } } as const;

describe("a call", () => {
  it.each<[string, { status: Status }]>([
    ["a lost connection", unavailable],
    ["no leader", refusal("noLeader")],
    ["a timeout", refusal("timeout")],
    ["the server's own deadline", { status: { code: 4, message: "context deadline exceeded" } }],
    ["a request that the server gave up", { status: { code: 1, message: "etcdserver: request canceled" } }],
  ])("that writes is sent once, whatever became of it: %s", async (_name, answer) => {
    const server = new ScriptedServer(["one", "two", "three"]);
    const puts = server.unary(kv.put, answer, {});
    const txns = server.unary(kv.txn, answer, {});
    const deletes = server.unary(kv.deleteRange, answer, {});
    await expect(server.client.kv.put("k", "v")).rejects.toMatchObject({ code: answer.status.code });
    await expect(server.client.kv.txn({})).rejects.toMatchObject({ code: answer.status.code });
    await expect(server.client.kv.delete("k")).rejects.toMatchObject({ code: answer.status.code });
    expect([puts.length, txns.length, deletes.length]).toEqual([1, 1, 1]);
  });

  it("that reads is sent again while the server is unavailable", async () => {
    const server = new ScriptedServer();
    const ranges = server.unary(kv.range, unavailable, refusal("leaderChanged"), { count: 3 });
    const answer = server.client.kv.get("k");
    await server.clock.advance(100);
    expect((await answer).count).toBe(3);
    expect(ranges.length).toBe(3);
  });

  it("that reads is not sent again when the answer would be the same", async () => {
    const server = new ScriptedServer();
    const ranges = server.unary(kv.range, refusal("compacted"));
    await expect(server.client.kv.get("k")).rejects.toMatchObject({ reason: "compacted", code: 11 });
    expect(ranges.length).toBe(1);
  });

  it("that reads is tried once for each endpoint after DATA_LOSS, and one that writes is not repeated", async () => {
    const server = new ScriptedServer(["one", "two", "three"]);
    const ranges = server.unary(kv.range, refusal("corrupt"));
    const puts = server.unary(kv.put, refusal("corrupt"), {});
    const read = expect(server.client.kv.get("k")).rejects.toMatchObject({ reason: "corrupt" });
    await server.clock.advance(100);
    await read;
    // The others are probes of the member.
    expect(ranges.filter(({ countOnly }) => !countOnly)).toHaveLength(3);
    await expect(server.client.kv.put("k", "v")).rejects.toMatchObject({ reason: "corrupt", outcome: "unknown" });
    expect(puts).toHaveLength(1);
  });

  it("is sent to another server when a learner refuses it, also a write", async () => {
    const server = new ScriptedServer(["one", "two"]);
    const puts = server.unary(kv.put, refusal("notSupportedForLearner"), { header: { revision: 7 } });
    const answer = server.client.kv.put("k", "v");
    await server.clock.advance(100);
    expect((await answer).header.revision).toBe(7);
    expect(puts.length).toBe(2);
    const alone = new ScriptedServer(["one"]);
    alone.unary(kv.put, refusal("notSupportedForLearner"));
    await expect(alone.client.kv.put("k", "v")).rejects.toMatchObject({ reason: "notSupportedForLearner" });
  });

  it("ends at its deadline, with the retries, and when it is given up", async () => {
    const server = new ScriptedServer();
    const ranges = server.unary(kv.range, unavailable);
    const retried = expect(server.client.kv.get("k", { timeoutMs: 200 })).rejects.toMatchObject({ code: 14 });
    await server.clock.advance(201);
    await retried;
    expect(ranges.length).toBeGreaterThan(3);
    server.unary(kv.range, "never");
    const late = expect(server.client.kv.get("k", { timeoutMs: 200 })).rejects.toMatchObject({ code: 4 });
    await server.clock.advance(201);
    await late;
    const controller = new AbortController();
    const given = expect(server.client.kv.get("k", { signal: controller.signal })).rejects.toBe("enough");
    controller.abort("enough");
    await given;
    const { signal } = controller;
    await expect(server.client.kv.get("k", { signal })).rejects.toBe("enough");
    await expect(server.client.watch("k", { signal }).next()).rejects.toBe("enough");
    await expect(server.client.kv.pages("k", { signal }).next()).rejects.toBe("enough");
    await expect(server.client.lease.keepAliveOnce(1n, { signal })).rejects.toBe("enough");
  });

  it("makes at most 100 attempts within the usual timeout", async () => {
    const server = new ScriptedServer();
    const ranges = server.unary(kv.range, unavailable);
    const failed = expect(server.client.kv.get("k", { timeoutMs: 10_000 })).rejects.toMatchObject({ code: 14 });
    await server.clock.advance(10_000);
    await failed;
    expect(ranges.length).toBe(100);
  });

  it.each([120_000, Number.POSITIVE_INFINITY])(
    "with %d ms outlasts outages of its login and of itself",
    async (timeoutMs) => {
      const server = new ScriptedServer();
      server.unary(auth.authenticate, "never", { token: "t" });
      server.unary(kv.range, unavailable);
      const read = loggedIn(server).kv.get("k", { timeoutMs });
      await server.clock.advance(25_000);
      server.unary(kv.range, { count: 3 });
      await server.clock.advance(300);
      expect((await read).count).toBe(3);
    },
  );

  it("is refused once the client is closed", async () => {
    const server = new ScriptedServer();
    server.unary(kv.range, {});
    server.client.close();
    await expect(server.client.kv.get("k")).rejects.toMatchObject({ code: 1 });
  });

  it("that waits to be tried again ends with the client, and adds no listener to what calls share", async () => {
    const server = new ScriptedServer();
    server.unary(kv.range, unavailable);
    const signals = Array.from({ length: 20 }, () => new AbortController().signal);
    const calls = signals.map((signal) => server.client.kv.get("k", { signal }));
    const listeners = (): number[] => signals.map((signal) => getEventListeners(signal, "abort").length);
    const ended = Promise.allSettled(calls);
    await server.clock.advance(150);
    expect(getEventListeners(server.client.closing, "abort")).toHaveLength(0);
    expect(listeners()).toEqual(calls.map(() => 1));
    server.client.close();
    const outcomes = await ended;
    expect(outcomes.map(({ status }) => status)).toEqual(calls.map(() => "rejected"));
    expect(listeners()).toEqual(calls.map(() => 0));
  });

  it.each<[string, { status: Status }, Outcome]>([
    ["was refused", refusal("permissionDenied"), "notDone"],
    ["may have been the one that filled the database", refusal("noSpace"), "unknown"],
    ["names a lease that is gone", refusal("leaseNotFound"), "notDone"],
    ["lost its connection", unavailable, "unknown"],
    ["was given up by the server", refusal("timeout"), "unknown"],
    ["met a server without a leader", refusal("noLeader"), "unknown"],
  ])("that writes tells whether it may have happened when it %s", async (_name, answer, outcome) => {
    const server = new ScriptedServer();
    server.unary(kv.put, answer);
    await expect(server.client.kv.put("k", "v")).rejects.toMatchObject({ outcome });
  });

  it("that was repeated may have happened the first time, whatever it ends with", async () => {
    const server = new ScriptedServer();
    server.unary(lease.leaseRevoke, unavailable, refusal("leaseNotFound"));
    const revoked = expect(server.client.lease.revokeForSession(1n, {})).rejects.toMatchObject({
      reason: "leaseNotFound",
      outcome: "unknown",
    });
    await server.clock.advance(100);
    await revoked;
  });

  it("carries a token, and a new one when the server no longer takes it", async () => {
    const server = new ScriptedServer();
    server.unary(kv.put, refusal("invalidAuthToken"), {});
    const logins = server.unary(auth.authenticate, { token: "t1" }, { token: "t2" });
    const client = loggedIn(server);
    await client.kv.put("k", "v");
    expect(logins).toEqual([
      { name: "u", password: "p" },
      { name: "u", password: "p" },
    ]);
  });

  it("goes on without a token where authentication is off", async () => {
    const server = new ScriptedServer();
    const puts = server.unary(kv.put, {});
    server.unary(auth.authenticate, refusal("authNotEnabled"));
    await loggedIn(server).kv.put("k", "v");
    expect(puts.length).toBe(1);
  });

  it("fetches one token for all that were refused, and waits for it with its own deadline", async () => {
    const server = new ScriptedServer();
    const puts = server.unary(kv.put, ...Array.from({ length: 10 }, () => refusal("invalidAuthToken")), {});
    const logins = server.unary(auth.authenticate, { token: "t1" }, { token: "t2" }, "never");
    const client = loggedIn(server);
    await Promise.all(Array.from({ length: 10 }, () => client.kv.put("k", "v")));
    expect([logins.length, puts.length]).toEqual([2, 20]);
    server.unary(kv.put, refusal("authOldRevision"));
    const late = expect(client.kv.put("k", "v", { timeoutMs: 300 })).rejects.toMatchObject({
      code: 4,
      outcome: "notDone",
    });
    await server.clock.advance(301);
    await late;
  });

  it("fails for its deadline when its token is refused just then", async () => {
    const server = new ScriptedServer(["one", "two"]);
    const stalls = server.stream(kv.range);
    server.unary(auth.authenticate, { token: "t" });
    const read = expect(loggedIn(server).kv.get("k", { timeoutMs: 400 })).rejects.toMatchObject({ code: 4 });
    // By now a copy of the request waits at the other member.
    await server.clock.advance(350);
    stalls[0]!.end({ code: 16, message: errorSpecs.invalidAuthToken.message });
    await server.clock.advance(100);
    await read;
  });

  it("does not fetch tokens for ever", async () => {
    const server = new ScriptedServer();
    const puts = server.unary(kv.put, refusal("invalidAuthToken"));
    const logins = server.unary(auth.authenticate, { token: "t" });
    await expect(loggedIn(server).kv.put("k", "v")).rejects.toMatchObject({ reason: "invalidAuthToken" });
    expect([logins.length, puts.length]).toEqual([4, 4]);
  });

  it("fetches a token once authentication is switched on, on streams too", async () => {
    const server = new ScriptedServer();
    server.unary(kv.put, {}, refusal("userEmpty"), {});
    const logins = server.unary(auth.authenticate, refusal("authNotEnabled"), { token: "t" });
    const watches = server.stream(watch.watch);
    const client = loggedIn(server);
    await client.kv.put("k", "v");
    const watcher = client.watch("k");
    await server.clock.advance(0);
    const { message } = errorSpecs.userEmpty;
    const cancelReason = `rpc error: code = InvalidArgument desc = ${message}`;
    watches[0]!.send({ header: { revision: 5 }, watchId: -1n, created: true, canceled: true, cancelReason });
    await server.clock.advance(100);
    expect([watches.length, logins.length]).toEqual([2, 2]);
    watches[1]!.send({ header: { revision: 6 }, watchId: 2n, created: true });
    expect((await watcher.created).revision).toBe(6);
  });
});

function loggedIn({ transport, clock }: ScriptedServer): EtcdClient {
  return new EtcdClient({ transport, clock, credentials: { username: "u", password: "p" } });
}
