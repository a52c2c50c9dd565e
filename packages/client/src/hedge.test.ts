import { kv, lease } from "@etcd-ts/api";
import { describe, expect, it } from "vitest";
import { EtcdClient } from "./client.js";
import { op } from "./ops.js";
import { ScriptedServer } from "./testing/scripted-server.js";
import type { Transport } from "./transport.js";

/** Two members, used in rotation beginning with `first`. Only the client's clock advances. */
function twoMembers(namespace = "") {
  const [first, second] = [new ScriptedServer(), new ScriptedServer()];
  let calls = 0;
  const transport: Transport = {
    ...first.transport,
    endpoints: ["first", "second"],
    connect: (...wait) => (calls++ % 2 === 0 ? first : second).transport.connect(...wait),
  };
  return { first, second, clock: first.clock, client: new EtcdClient({ transport, clock: first.clock, namespace }) };
}

describe("with a member that does not respond", () => {
  it.each(["", "app/"])("a read goes to another, and writes avoid it (namespace %j)", async (namespace) => {
    const { first, second, clock, client } = twoMembers(namespace);
    first.unary(kv.range, "never");
    second.unary(kv.range, { count: 2 });
    const [avoided, preferred] = [first.unary(kv.put, {}), second.unary(kv.put, {})];
    const read = client.kv.get("k");
    await clock.advance(1_000);
    expect((await read).count).toBe(2);
    for (let i = 0; i < 4; i++) await client.kv.put("k", "v");
    expect([avoided.length, preferred.length]).toEqual([0, 4]);

    first.unary(kv.range, {});
    await clock.advance(25_000);
    for (let i = 0; i < 6; i++) await client.kv.put("k", "v");
    expect(avoided.length).toBeGreaterThan(0);
  });

  it("a write is never sent to another, but a transaction that only reads is", async () => {
    for (const [operation, copies] of [
      [op.put("k", "v"), 0],
      [op.get("k"), 1],
    ] as const) {
      const { first, second, clock, client } = twoMembers();
      first.unary(kv.txn, "never");
      const seen = second.unary(kv.txn, {});
      const settled = Promise.allSettled([client.kv.txn({ success: [operation] })]);
      await clock.advance(10_001);
      await settled;
      expect(seen.length).toBe(copies);
    }
  });

  it("a renewal goes to another, and a slow response of the first still counts", async () => {
    const { first, second, clock, client } = twoMembers();
    const [slow, other] = [first.stream(lease.leaseKeepAlive), second.stream(lease.leaseKeepAlive)];
    first.unary(kv.range, "never");
    const keepAlive = client.lease.keepAlive(1n, { ttl: 3 });
    await clock.advance(600);
    expect(other[0]?.requests).toEqual([{ id: 1n }]);
    slow[0]!.send({ id: 1n, ttl: 60 });
    await clock.advance(5_000);
    expect([keepAlive.isAlive(), other[0]?.call.ended]).toEqual([true, true]);
  });
});
