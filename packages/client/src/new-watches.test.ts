import { errorSpecs, kv, lease, watch } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { Etcd } from "./etcd/etcd.js";
import { settle } from "./testing/fake-clock.js";
import { ScriptedServer } from "./testing/scripted-server.js";

function setUp() {
  const server = new ScriptedServer();
  const header = { revision: 5 };
  const streams = server.stream(watch.watch);
  const calls = [kv.put, kv.txn, kv.deleteRange, lease.leaseRevoke].map((each) => server.unary(each, { header }));
  const keys = new Etcd(server.client).keyspace("k/");
  return { server, streams, keys, header, writeCount: () => calls.flat().length };
}

test.each([
  ["a put", ({ keys }) => keys.put("a", "1")],
  ["a deletion", ({ server }) => server.client.kv.delete("k/a")],
  ["the end of a lease", ({ server }) => server.client.lease.revoke(1n)],
])("%s is sent once an earlier watch is registered", async (_, write) => {
  const context = setUp();
  context.keys.watch();
  const written = write(context);
  await settle();
  expect(context.writeCount()).toBe(0);
  context.streams[0].send({ header: context.header, watchId: 1n, created: true });
  await written;
  expect(context.writeCount()).toBe(1);
});

test.each([
  ["is left", (loop) => loop.return()],
  ["is refused", (_, [stream]) => stream.end(errorSpecs.permissionDenied)],
])("a watch that %s holds up no write", async (_, end) => {
  const { keys, streams } = setUp();
  const loop = keys.watchKey("a");
  const written = keys.put("a", "1");
  await settle();
  end(loop, streams);
  expect(await written).toMatchObject({ revision: 5 });
});

test("reads do not wait, and no write waits for a watch whose start is fixed", async () => {
  const { server, keys, header } = setUp();
  server.unary(kv.range, { header });
  keys.watch({ fromRevision: 3 });
  expect(await keys.put("a", "1")).toMatchObject({ revision: 5 });
  keys.watch();
  expect(await keys.get("a")).toBeUndefined();
});

test("a watch that is never registered fails no write, and delays writes only for two seconds", async () => {
  const { server, keys, writeCount } = setUp();
  keys.watch();
  const written = [keys.put("a", "1", { timeoutMs: 100 }), keys.put("b", "1")];
  await settle();
  await server.clock.advance(50);
  await written[0];
  expect(writeCount()).toBe(1);
  await server.clock.advance(1950);
  await written[1];
  await keys.put("c", "1");
  expect(writeCount()).toBe(3);
});

test("a write that is aborted while it waits is not sent", async () => {
  const { keys, writeCount } = setUp();
  keys.watch();
  const abort = new AbortController();
  const written = keys.put("a", "1", { signal: abort.signal });
  await settle();
  abort.abort(new Error("given up"));
  await expect(written).rejects.toThrow("given up");
  expect(writeCount()).toBe(0);
});
