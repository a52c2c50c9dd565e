/** The SDK's counter, against our member and Go etcd. */

import { connect } from "@etcd-ts/client";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { countCalls } from "../../harness/clients/count-calls.js";
import { subject } from "../../harness/contract/client-servers.js";

describe(`a counter with ${subject.name}`, () => {
  let server;
  let clients;
  let etcd;

  beforeAll(async () => {
    server = await subject.start();
    clients = Array.from({ length: 4 }, () => connect(server.endpoint, { timeoutMs: 0 }));
    [etcd] = clients;
  });
  afterAll(async () => {
    for (const client of clients ?? []) client.close();
    await server?.close();
  });

  async function incrementAll(key, options?) {
    const each = (client) => Array.from({ length: 50 }, () => client.counter(key, options).increment());
    return (await Promise.all(clients.flatMap(each))).sort((a, b) => a - b);
  }
  const upTo200 = Array.from({ length: 200 }, (_, i) => i + 1);

  it("gives each of 200 concurrent increments its own count, in one call each", async () => {
    using calls = countCalls();
    expect(await incrementAll("plain")).toEqual(upTo200);
    expect(calls.counts).toEqual({ Txn: 200 });
    expect(await etcd.counter("plain").get()).toBe(200);
  });

  it("grants a lease only at the start of a window, and keeps one", async () => {
    using calls = countCalls();
    expect(await incrementAll("window", { ttl: 600 })).toEqual(upTo200);
    expect(calls.counts.LeaseGrant).toBeLessThanOrEqual(clients.length);
    const { leases } = await etcd.client.lease.list();
    expect(leases).toHaveLength(1);
    using later = countCalls();
    expect(await etcd.counter("window", { ttl: 600 }).increment()).toBe(201);
    expect(later.counts).toEqual({ Txn: 1 });
    expect(await etcd.counter("window").increment()).toBe(202);
    await etcd.client.lease.revoke(leases[0].id);
    expect([await etcd.counter("window").get(), await etcd.counter("window", { ttl: 600 }).increment()]).toEqual([
      0, 1,
    ]);
  });

  it("gives a window to a counter that has none, and starts anew after a reset", async () => {
    await etcd.counter("late").increment();
    const counter = etcd.counter("late", { ttl: 600 });
    expect(await counter.increment()).toBe(2);
    expect(await etcd.keyspace("").remainingTtl("late")).toBeLessThanOrEqual(600);
    await counter.reset();
    expect([await counter.get(), await counter.increment()]).toEqual([0, 1]);
  });

  it.each([0, 1])("takes the lease of an increment, after %i others", async (before) => {
    const [counter, lease] = [etcd.counter("leased"), await etcd.lease({ ttl: 600 })];
    if (before > 0) await counter.increment();
    expect([await counter.increment(lease), await counter.increment()]).toEqual([before + 1, before + 2]);
    await lease.release();
    expect(await counter.get()).toBe(0);
  });

  it.each([{}, { ttl: 600 }])("leaves a key with a value alone: %j", async (options) => {
    const entry = await etcd.keyspace("").put("data", "41");
    for (const method of ["increment", "get", "reset"]) {
      await expect(etcd.counter("data", options)[method]()).rejects.toThrow("is not a counter");
    }
    expect(await etcd.keyspace("").get("data")).toEqual(entry);
  });
});
