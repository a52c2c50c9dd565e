/** Which ids the attempts of a write carry, as a peer on a real HTTP/2 connection sees them. */

import { once } from "node:events";
import { constants, createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { auth, etcdError, kv, lease, messageBytes } from "@etcd-ts/api";
import { retries } from "@etcd-ts/api/services";
import { expect, onTestFinished, test } from "vitest";
import { EtcdClient } from "./client.js";
import { Etcd3 } from "./compat/etcd3/index.js";
import { Session } from "./concurrency/session.js";
import { Etcd } from "./etcd/etcd.js";

type Reaction = (stream: ServerHttp2Stream) => void;

const head = { ":status": 200, "content-type": "application/grpc" };
const respond =
  (message: Uint8Array): Reaction =>
  (stream) => {
    stream.respond(head, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 }));
    stream.end(Uint8Array.of(0, 0, 0, 0, message.length, ...message));
  };
const refuse =
  (code: number, message: string): Reaction =>
  (stream) =>
    stream.respond({ ...head, "grpc-status": code, "grpc-message": message }, { endStream: true });
const ok = respond(new Uint8Array(0));
const granted = respond(messageBytes(lease.leaseGrant.response, { id: 1n, ttl: 6000 }));
const reset: Reaction = (stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM);
const goAway: Reaction = (stream) => stream.session!.goaway(0, stream.id! - 2);
const forgotten = refuse(
  10,
  "etcdserver: this attempt was not applied, and the outcome of earlier attempts is unknown",
);
const oldToken = refuse(16, etcdError("invalidAuthToken").message);

/**
 * The peer meets the nth write with the nth reaction. `ids` gets each write's number, or "none". It responds to the calls
 * that `proxy.fails` selects as a proxy without a member does.
 */
async function peer(reactions: Reaction[], confirms: (writeCount: number) => boolean = () => true) {
  const ids: string[] = [];
  const proxy = { fails: (_path: string | undefined): boolean => false };
  const server = createServer().on("stream", (stream, { ":path": path, "idempotency-key": key }) => {
    stream.on("error", () => {}).resume();
    if (proxy.fails(path)) return stream.respond({ ":status": 502 }, { endStream: true });
    if (path === lease.leaseKeepAlive.path) return;
    if (path === auth.authenticate.path || path === kv.range.path) return ok(stream);
    if (path === retries.position.path) {
      const grant = { position: "1.1.1", keyPrefix: "p", headersMatch: confirms(ids.length) };
      return respond(messageBytes(retries.position.response, grant))(stream);
    }
    (reactions[ids.length] ?? ok)(stream);
    ids.push(key?.toString().slice(2) ?? "none");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const endpoints = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const credentials = { username: "u", password: "p" };
  const client = new EtcdClient({ endpoints, credentials, timeoutMs: 60_000, attemptsMax: 5 });
  onTestFinished(() => {
    client.close();
    server.close();
  });
  return { client, ids, proxy };
}

const writes = {
  put: (client: EtcdClient) => client.kv.put("k", "v"),
  grant: (client: EtcdClient) => client.lease.grant(60, { id: 1n }),
  revoke: (client: EtcdClient) => client.lease.revoke(1n),
};
const never = () => false;
const cases: [string, Reaction[], string, string[], ((writeCount: number) => boolean)?][] = [
  ["keeps its id after REFUSED_STREAM", [reset], "done", ["1", "1"]],
  ["keeps its id after a new login", [oldToken], "done", ["1", "1"]],
  ["stays in doubt after REFUSED_STREAM", [reset, forgotten, forgotten], "unknown", ["1", "1", "1"]],
  ["stays in doubt after GOAWAY", [goAway, forgotten, forgotten], "unknown", ["1", "1", "1"]],
  ["does not go on without its id", [goAway], "unknown", ["1"], (count) => count === 0],
  ["changes its id when every attempt was refused", [forgotten, forgotten], "done", ["1", "2", "none"]],
  ["is sent once where the headers are not confirmed", [reset], "unknown", ["none"], never],
  ["without an id follows a GOAWAY to a new connection", [goAway], "done", ["none", "none"], never],
];

for (const [name, write] of Object.entries(writes)) {
  test.for(cases)(`a ${name} %s`, async ([, reactions, outcome, expected, confirms]) => {
    const { client, ids } = await peer(reactions, confirms);
    const result = await write(client).then(
      () => "done",
      (error) => error.outcome,
    );
    expect([result, ids]).toEqual([outcome, expected]);
  });
}

test("a session's own lease is granted and revoked again where writes get no id", async () => {
  const { client, ids } = await peer([reset, granted, reset], never);
  await (await Session.create(client)).close();
  expect(ids).toEqual(["none", "none", "none", "none"]);
});

test("the lease of a put with a ttl is granted again where writes get no id", async () => {
  const written = respond(messageBytes(kv.txn.response, { succeeded: true }));
  const { client } = await peer([reset, granted, written], never);
  expect(await new Etcd(client).keyspace("").put("k", "v", { ttl: 6000 })).toMatchObject({ lease: 1n });
});

test("the etcd3 API repeats the calls of a Lease, and not those for an id of the program's", async () => {
  const { client, ids } = await peer([reset, granted, reset, ok, reset]);
  const etcd3 = new Etcd3({ hosts: [...client.endpoints] });
  onTestFinished(() => etcd3.close());
  const own = etcd3.lease(6000, { autoKeepAlive: false });
  expect(await own.grant()).toBe("1");
  await own.revoke();
  await expect(etcd3.leaseClient.leaseRevoke({ ID: "1" })).rejects.toMatchObject({ cause: { outcome: "unknown" } });
  expect(ids).toHaveLength(5);
});

test.each([
  [60, ["none", "3"]],
  [-1, ["none"]],
])("a session whose revocation is forgotten looks at its lease, which has %i s left", async (ttl, then) => {
  const left = respond(messageBytes(lease.leaseTimeToLive.response, { ttl }));
  const { client, ids } = await peer([granted, reset, forgotten, forgotten, left]);
  await (await Session.create(client)).close();
  expect(ids).toEqual(["1", "2", "2", "2", ...then]);
});

test.each([1, 2, 3, 6])("a write waits for an id while a proxy without a member fails %i calls", async (count) => {
  const { client, ids, proxy } = await peer([]);
  await client.kv.get("k");
  let failed = 0;
  proxy.fails = () => failed++ < count;
  await writes.put(client);
  expect(ids).toEqual(["1"]);
});

test("a write is not done if the proxy never has a member", async () => {
  const { client, proxy } = await peer([]);
  await client.kv.get("k");
  proxy.fails = () => true;
  await expect(writes.put(client)).rejects.toMatchObject({ code: 14, outcome: "notDone" });
});

test("a write goes without an id through a proxy that has no route for positions", async () => {
  const { client, ids, proxy } = await peer([]);
  proxy.fails = (path) => path === retries.position.path;
  await writes.put(client);
  expect(ids).toEqual(["none"]);
});
