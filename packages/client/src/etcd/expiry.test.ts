import { errorSpecs, kv, lease } from "@etcd-ts/api";
import { expect, it } from "vitest";
import { ScriptedServer } from "../testing/scripted-server.js";
import { Etcd } from "./etcd.js";

it.each([
  ["gets a new lease when its own has expired on the way", 3_000, 2n],
  ["fails when its lease was revoked", 0, "leaseNotFound"],
])("a put with a ttl %s", async (_, delayMs, expected) => {
  const server = new ScriptedServer();
  let id = 0n;
  server.handle(lease.leaseGrant, (respond) => server.clock.setTimer(delayMs, () => respond({ id: ++id, ttl: 2 })));
  server.unary(lease.leaseRevoke, {});
  server.unary(kv.txn, { status: errorSpecs.leaseNotFound }, { succeeded: true });
  const put = new Etcd(server.client).keyspace("").put("a", "v", { ttl: 2, timeoutMs: 60_000 });
  const result = put.then(
    (entry) => entry.lease,
    (error) => error.reason,
  );
  await server.clock.advance(10_000);
  expect(await result).toBe(expected);
});

it("a write is not done when the grant or the read before it gets no response", async () => {
  const server = new ScriptedServer();
  server.unary(lease.leaseGrant, "never");
  server.unary(kv.range, "never");
  const keys = new Etcd(server.client).keyspace("");
  const results = Promise.allSettled([keys.put("a", "v", { ttl: 2 }), keys.update("a", () => "v")]);
  await server.clock.advance(10_000);
  expect(await results).toMatchObject(Array(2).fill({ reason: { code: 4, outcome: "notDone" } }));
});
