/** A failure during a clean-up or a recovery neither replaces the first outcome nor becomes an unhandled rejection. */

import { auth, errorSpecs, kv, lease } from "@etcd-ts/api";
import { expect, test, vi } from "vitest";
import { EtcdClient } from "./client.js";
import { Mutex } from "./concurrency/mutex.js";
import { Etcd } from "./etcd/etcd.js";
import { leavable } from "./leavable.js";
import { ScriptedServer } from "./testing/scripted-server.js";

const header = { clusterId: 1n, revision: 5 };
const holder = { key: Buffer.from("job/2"), createRevision: 2, lease: 2n };
const behindHolder = {
  header,
  succeeded: true,
  responses: [{}, { response: { kind: "responseRange", value: { kvs: [holder] } } }],
};

test("a mutex is reported as locked although the call is aborted while it leaves the queue", async () => {
  const server = new ScriptedServer();
  const txns = server.unary(kv.txn, behindHolder, "never");
  const abort = new AbortController();
  const tried = new Mutex({ client: server.client, leaseId: 1n }, "job").tryLock({ signal: abort.signal });
  await server.clock.advance(10);
  expect(txns).toHaveLength(2);
  abort.abort();
  await expect(tried).rejects.toMatchObject({ reason: "locked" });
});

test("tryLock reports a held lock although the call is aborted while it revokes its lease", async () => {
  const server = new ScriptedServer();
  server.unary(lease.leaseGrant, { header, id: 1n, ttl: 60 });
  server.stream(lease.leaseKeepAlive);
  server.unary(kv.txn, behindHolder);
  const revocations = server.unary(lease.leaseRevoke, "never");
  const abort = new AbortController();
  const tried = new Etcd(server.client).tryLock("job", { signal: abort.signal });
  await server.clock.advance(10);
  expect(revocations).toHaveLength(1);
  abort.abort();
  expect(await tried).toBeUndefined();
});

test("a loop can be left although its generator fails to clean up", async () => {
  const { clock } = new ScriptedServer();
  const cleanUp = vi.fn().mockRejectedValue(new Error("reset"));
  const loop = leavable(clock, {}, async function* () {
    try {
      yield 1;
    } finally {
      await cleanUp();
    }
  });
  for await (const _ of loop) break;
  await clock.advance(0);
  expect(cleanUp).toHaveBeenCalledOnce();
});

test("renewals continue after a refused token although the next login fails", async () => {
  const server = new ScriptedServer();
  const { transport, clock } = server;
  const logins = server.unary(auth.authenticate, { token: "old" }, { status: errorSpecs.authFailed }, { token: "new" });
  const streams = server.stream(lease.leaseKeepAlive);
  new EtcdClient({ transport, clock, credentials: { username: "u", password: "p" } }).lease.keepAlive(1n, { ttl: 60 });
  await clock.advance(0);
  for (let round = 0; round < 2 && logins.length < 3; round++) {
    streams.at(-1).end(errorSpecs.invalidAuthToken);
    await clock.advance(1000);
  }
  expect(streams.at(-1).call.header("token")).toBe("new");
  expect(streams.at(-1).requests).toContainEqual({ id: 1n });
});
