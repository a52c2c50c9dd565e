import { cluster, kv, lease, load, quotaRulesMax, watch } from "@etcd-ts/api";
import { expect, it, vi } from "vitest";
import type { EtcdClient } from "./client.js";
import { Session } from "./concurrency/session.js";
import { Etcd } from "./etcd/etcd.js";
import { ScriptedServer } from "./testing/scripted-server.js";

const header = { clusterId: 1n, revision: 5 };

it("stays on a replica that it was given", async () => {
  const server = new ScriptedServer();
  const setEndpoints = vi.spyOn(server.transport, "setEndpoints");
  const [given] = server.client.endpoints;
  const voter = { id: 1n, name: "voter", clientUrls: ["a"] };
  const replica = { id: 2n, name: "replica", isLearner: true, clientUrls: [`http://${given}`] };
  const members = [voter, replica];
  server.unary(cluster.memberList, { header: { memberId: 2n }, members }, { header: { memberId: 1n }, members });
  await server.client.syncEndpoints();
  expect(setEndpoints).not.toHaveBeenCalled();
  await server.client.syncEndpoints();
  expect(setEndpoints.mock.calls).toEqual([[["a", given]]]);
});

it("takes the endpoints of started voters from the cluster, and keeps its own if there are none", async () => {
  const server = new ScriptedServer();
  const setEndpoints = vi.spyOn(server.transport, "setEndpoints");
  const others = [{ id: 3n, name: "learner", isLearner: true, clientUrls: ["c"] }, { clientUrls: ["d"] }];
  const members = [{ name: "voter", clientUrls: ["a", "b"] }, ...others];
  server.unary(cluster.memberList, { header, members }, { header, members: others });
  await server.client.syncEndpoints();
  await server.client.syncEndpoints();
  expect(setEndpoints.mock.calls).toEqual([[["a", "b"]]]);
});

it("does not call a status listener that was removed", async () => {
  const { client, clock } = new ScriptedServer();
  const [kept, removed] = [vi.fn(), vi.fn()];
  new Etcd(client).on("status", kept).on("status", removed).off("status", removed).close();
  await clock.advance(0);
  expect([kept.mock.calls.length, removed.mock.calls.length]).toEqual([1, 0]);
});

it("replaces a quota rule but adds none when the cluster has the most that it takes", async () => {
  const server = new ScriptedServer();
  server.unary(load.quotas, { header, quotas: Array.from({ length: quotaRulesMax }, (_, i) => ({ name: `q${i}` })) });
  const puts = server.unary(kv.put, { header });
  const rule = { prefix: "a/", keys: 1 };
  await expect(server.client.quota.set("new", rule)).rejects.toThrow(RangeError);
  await server.client.quota.set("q1", rule);
  expect(puts).toHaveLength(1);
});

it("starts a session whose grant took longer than its TTL only after a renewal", async () => {
  const server = new ScriptedServer();
  const streams = server.stream(lease.leaseKeepAlive);
  server.handle(lease.leaseGrant, (respond) => server.clock.setTimer(3000, () => respond({ header, id: 1n, ttl: 2 })));
  const started = vi.fn();
  const session = Session.create(server.client, { ttl: 2 }).finally(started);
  await server.clock.advance(3000);
  expect(started).not.toHaveBeenCalled();
  streams[0]!.send({ id: 1n, ttl: 2 });
  expect((await session).isAlive()).toBe(true);
});

it("stops renewing a lease when the loop over its renewals is left", async () => {
  const server = new ScriptedServer();
  const streams = server.stream(lease.leaseKeepAlive);
  const renewals = server.client.lease.keepAlive(1n, { ttl: 9 });
  await server.clock.advance(0);
  streams[0]!.send({ id: 1n, ttl: 9 });
  for await (const _ of renewals) break;
  await server.clock.advance(4000);
  expect(streams).toMatchObject([{ requests: [{ id: 1n }], call: { ended: true } }]);
});

it("opens a watch's stream again if the connection ends it while it is being opened", async () => {
  const server = new ScriptedServer();
  const streams = server.stream(watch.watch);
  vi.spyOn(server.transport.connectTo(""), "open").mockImplementationOnce((_path, _options, receiver) => {
    receiver.onEnd({ code: 14, message: "the connection is draining", unprocessed: true });
    return { ended: true };
  });
  server.client.watch("a");
  await server.clock.advance(1000);
  expect(streams.map(({ requests }) => requests[0]?.requestUnion?.kind)).toEqual(["createRequest"]);
});

it.each([
  ["events", (client: EtcdClient) => client.watch("a").events()],
  ["states", (client: EtcdClient) => new Etcd(client).keyspace("a/").follow()],
])("ends the watch when an error is thrown into a loop over its %s", async (_name, start) => {
  const server = new ScriptedServer();
  const streams = server.stream(watch.watch);
  const loop = start(server.client);
  const waiting = loop.next();
  await server.clock.advance(0);
  await expect(loop.throw(new Error("enough"))).rejects.toThrow("enough");
  await server.clock.advance(0);
  expect([(await waiting).done, streams[0]!.call.ended]).toEqual([true, true]);
});

it("reads a followed prefix again after a compaction, but not after a refusal", async () => {
  const server = new ScriptedServer();
  const streams = server.stream(watch.watch);
  const reads = server.unary(
    kv.range,
    { status: { code: 11, message: "etcdserver: mvcc: required revision has been compacted" } },
    { status: { code: 7, message: "etcdserver: permission denied" } },
  );
  const ended = new Etcd(server.client)
    .keyspace("a/")
    .follow()
    .next()
    .catch((error) => error);
  for (let round = 0; round < 2; round++) {
    await server.clock.advance(500);
    const { requests, send } = streams.at(-1)!;
    send({ header, created: true, watchId: requests[0]!.requestUnion!.value.watchId });
  }
  expect(await ended).toMatchObject({ reason: "permissionDenied" });
  expect(reads).toHaveLength(2);
});
