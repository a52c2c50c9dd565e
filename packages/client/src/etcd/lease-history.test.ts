import { errorSpecs, kv, lease } from "@etcd-ts/api";
import { expect, it } from "vitest";
import { ScriptedServer } from "../testing/scripted-server.js";
import { Etcd } from "./etcd.js";

const header = (revision, clusterId = 1n) => ({ revision, clusterId });
const found = (modRevision) => ({ header: header(70), kvs: [{ modRevision }] });

it.each([
  ["is lost when the revision jumps", header(9e13), found(50), false],
  ["is lost in another cluster", header(60, 2n), found(50), false],
  ["is lost when its write is in the future", header(20), { status: errorSpecs.futureRev }, false],
  ["is lost when its write has not happened", header(20), found(10), false],
  ["is kept through a member that lags", header(20), found(50), true],
  ["is kept when its write was compacted", header(20), { status: errorSpecs.compacted }, true],
  ["is kept in a busy cluster", header(5e6), found(10), true],
])("a lease %s", async (_, later, read, isHeld) => {
  const server = new ScriptedServer();
  server.unary(lease.leaseGrant, { id: 1n, ttl: 30 });
  server.unary(kv.put, { header: header(50) });
  server.unary(kv.range, read);
  const streams = server.stream(lease.leaseKeepAlive);
  const renew = async (header) => {
    await server.clock.advance(10_000);
    streams.at(-1).send({ header, id: 1n, ttl: 30 });
    await server.clock.advance(1);
  };
  const etcd = new Etcd(server.client);
  const granting = etcd.lease({ ttl: 30 });
  await server.clock.advance(1);
  const held = await granting;
  await renew(header(40));
  const put = etcd.keyspace("").put("a", "v", held);
  await server.clock.advance(1);
  await put;
  await renew(later);
  expect([held.isHeld(), held.signal.reason?.reason]).toEqual([isHeld, isHeld ? undefined : "leaseNotFound"]);
});

it("a lease is lost although a write after the restore is in the history", async () => {
  const server = new ScriptedServer();
  server.unary(lease.leaseGrant, { id: 1n, ttl: 30 });
  server.unary(kv.put, { header: header(50) }, { header: header(60) });
  server.unary(kv.range, found(60));
  const streams = server.stream(lease.leaseKeepAlive);
  const settled = async (promise) => (await Promise.all([promise, server.clock.advance(1)]))[0];
  const etcd = new Etcd(server.client);
  const held = await settled(etcd.lease({ ttl: 30 }));
  await settled(etcd.keyspace("").put("a", "v", held));
  await server.clock.advance(10_000);
  streams.at(-1).end({ code: 14, message: "gone" });
  await server.clock.advance(1);
  await settled(etcd.keyspace("").put("b", "v", held));
  await server.clock.advance(1_000);
  expect(held.isHeld()).toBe(true);
  streams.at(-1).send({ header: header(70), id: 1n, ttl: 30 });
  await server.clock.advance(1);
  expect(held.signal.reason?.message).toContain("the cluster was restored");
});
