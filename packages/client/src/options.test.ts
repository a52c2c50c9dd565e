import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { describe, expect, it, onTestFinished } from "vitest";
import { compare, connect, Etcd, EtcdClient, json, op, singleConnection } from "./index.js";

describe("a mistake in the arguments", () => {
  const sent: string[] = [];
  const transport = singleConnection({
    open(path) {
      sent.push(path);
      throw new Error("nothing may be sent");
    },
  });
  // biome-ignore lint/suspicious/noExplicitAny: these are the calls of a program without a compiler
  const [etcd, js]: any[] = [new Etcd(new EtcdClient({ transport })), { compare, connect, json, op }];
  const keys = etcd.keyspace("k/");
  const positive = json((value) => {
    if (typeof value !== "number" || value <= 0) throw new Error("not positive");
    return value;
  });

  it.each<[string, () => unknown]>([
    ["must be a string or a Uint8Array, not 5", () => keys.put("k", 5)],
    ["must be a string or a Uint8Array, not undefined", () => etcd.client.kv.put("k")],
    ["not an instance of Object", () => js.op.put("k", { a: 1 })],
    ["the key must be a string, not undefined", () => keys.delete()],
    ['put has no option "ifRevison"', () => keys.put("k", "v", { ifRevison: 3 })],
    ['put has no option "ttl"', () => etcd.client.kv.put("k", "v", { ttl: 3 })],
    ['delete has no option "prefx"', () => etcd.client.kv.delete("k", { prefx: true })],
    ['delete has no option "prefix"', () => keys.delete("k", { prefix: true, ifRevision: 3 })],
    ['did you mean "lease"?', () => keys.put("k", "v", { laese: 5n })],
    ['did you mean "lease"?', () => etcd.client.kv.put("k", "v", { leaseID: 5n })],
    ['did you mean "ttl"?', () => keys.put("k", "v", { TTL: 5 })],
    ['did you mean "prefix"?', () => etcd.client.kv.get("k", { Prefix: true })],
    ["prefix of get must be a boolean", () => etcd.client.kv.get("k", { prefix: "true" })],
    ["the key must be a string, not an instance of Object", () => keys.get({ id: 1 })],
    ["the key must be a string, not null", () => keys.put(null, "v")],
    ['deleteAll has no option "keys"', () => keys.deleteAll({ keys: ["a"] })],
    ["options of deleteAll must be an object", () => keys.deleteAll(false)],
    ["commit with op.delete", () => keys.deleteAll(new Set(["a"]))],
    ["commit with op.delete", () => keys.deleteAll(["a"].values())],
    ["commit with op.delete", () => keys.deleteAll(keys.list())],
    ["commit with op.delete", () => keys.deleteAll(/a/)],
    ["commit with op.delete", () => keys.deleteAll(Promise.resolve({ prefix: "a" }))],
    ["not an instance of Map", () => keys.put("k", "v", new Map([["ttl", 5]]))],
    ["not an instance of Set", () => etcd.commit(new Set([keys.op.delete("a")]))],
    ["made by compare, not one that contains undefined", () => etcd.commit({ if: [undefined] })],
    ["made by op, not one that contains an instance of Promise", () => etcd.commit({ then: [Promise.resolve()] })],
    ['use "ifRevision"', () => keys.put("k", "v", { revision: 0 })],
    ["the fence of a lock", () => keys.put("k", "v", { fence: 3 })],
    ["op.put(key, value, { ttl })", () => etcd.commit({ then: [keys.op.put("k", "v")], ttl: 5 })],
    ["use a transaction", () => etcd.client.kv.delete("k", { revision: 3 })],
    ["pass the lock to commit", () => keys.op.put("k", "v", { fence: keys.compare.exists("l") })],
    ['"ttl", in seconds', () => keys.put("k", "v", { ttlMs: 5000 })],
    ['"ttl", in seconds', () => keys.update("k", () => "v", { ttlSeconds: 5 })],
    ['"ttl", in seconds', () => keys.op.put("k", "v", { ttlMs: 5000 })],
    ["grant a lease", () => etcd.client.kv.put("k", "v", { ttlMs: 5000 })],
    ['keyspace has no option "ttl"', () => etcd.keyspace("n/", positive, { ttl: 5 }).put("k", 1)],
    ['keyspace has no option "lease"', () => etcd.keyspace("n/", positive, { lease: 5n }).op.put("k", 1)],
    ["fromRevision or withCurrent", () => keys.watchKey("k", { fromRevision: 3, withCurrent: true })],
    ["prefix of deleteAll must be a string", () => keys.deleteAll({ prefix: undefined })],
    ["directly in a branch of commit", () => etcd.client.kv.txn({ success: [keys.op.put("k", "v", { ttl: 5 })] })],
    ['watch has no option "startRevision"', () => keys.watch({ startRevision: 3 })],
    ['lock has no option "timeout"', () => etcd.lock("l", { timeout: 3 })],
    ['has no option "credential"', () => js.connect("127.0.0.1:1", { credential: { token: "a" } })],
    ["use connect(endpoints, options)", () => js.connect({ hosts: "127.0.0.1:1" })],
    ["credentials", () => js.connect("127.0.0.1:1", { credentials: { user: "a", password: "b" } })],
    ["lease of put must be a bigint", () => keys.put("k", "v", { lease: 5 })],
    ["ttl of put must be a positive integer", () => keys.put("k", "v", { ttl: 0 })],
    ["ttl or lease, not both", () => keys.put("k", "v", { ttl: 5, lease: 5n })],
    ["the options of lock must be an object, not 10", () => etcd.lock("l", 10)],
    ["the options of put must be an object, not 10", () => keys.put("k", "v", 10)],
    ["the options of put must be an object, not 10", () => etcd.client.kv.put("k", "v", 10)],
    ["not an instance of AbortSignal", () => keys.follow(new AbortController().signal)],
    ["the value must be", () => etcd.campaign("e", { ttl: 5 })],
    ["the value must be", () => etcd.announce("k", 80)],
    ['has no option "success"', () => etcd.commit({ success: [] })],
    ["operations made by op", () => etcd.commit({ else: [Promise.resolve()] })],
    ["conditions made by compare", () => etcd.commit({ if: [undefined] })],
    ["the operator", () => js.compare.version("k", ">=", 1)],
    ["must be an integer", () => js.compare.modRevision("k", "=", "new")],
    ["a Standard Schema or a function", () => js.json({ parse() {} })],
    ['"n/a" cannot be encoded: not positive', () => etcd.keyspace("n/", positive).put("a", -1)],
    ['"n/a" cannot be encoded: not positive', () => etcd.keyspace("n/", positive).op.put("a", 0)],
  ])("is a TypeError before anything is sent: %s", async (message, call) => {
    const error = (await (async () => call())().catch((thrown) => thrown)) as Error;
    expect(error).toBeInstanceOf(TypeError);
    expect([error.message, sent]).toEqual([expect.stringContaining(message), []]);
  });
});

describe("a call in loose JavaScript", () => {
  /** The requests that a call sends, as hexadecimal. */
  async function requestsOf(call) {
    const sent: string[] = [];
    const transport = singleConnection({
      open: (_path, _options, receiver) => ({
        sendLast(size, write) {
          const bytes = Buffer.alloc(size);
          write(bytes, 0);
          sent.push(bytes.toString("hex"));
          queueMicrotask(() => {
            receiver.onMessage(new Uint8Array(0));
            receiver.onEnd({ code: 0, message: "" });
          });
        },
      }),
    });
    await using etcd = new Etcd(new EtcdClient({ transport }));
    await call({ ...etcd.client, etcd, keys: etcd.keyspace("k/") });
    return sent;
  }
  const when = (...condition) => ({ compare: [compare.modRevision("a", ...condition)] });

  it.each([
    [({ keys }) => keys.put(42, "v"), ({ keys }) => keys.put("42", "v")],
    [({ keys }) => keys.get("b", 1, ["a", "b"]), ({ keys }) => keys.get("b")],
    [
      ({ kv }) => kv.txn({ success: ["a", "b"].map(op.delete) }),
      ({ kv }) => kv.txn({ success: [op.delete("a"), op.delete("b")] }),
    ],
    [({ keys }) => keys.get(new URL("a://b")), ({ keys }) => keys.get("a://b")],
    [({ keys }) => keys.put("a", "v", { ifRevision: null }), ({ keys }) => keys.put("a", "v", { ifRevision: 0 })],
    [({ keys }) => keys.put("a", "v", { ifRevision: "300" }), ({ keys }) => keys.put("a", "v", { ifRevision: 300 })],
    [({ keys }) => keys.put("a", "v", { signal: null, timeoutMs: null }), ({ keys }) => keys.put("a", "v")],
    [({ keys }) => keys.get("a", { requestId: 1, port: 80, url: "", name: "" }), ({ keys }) => keys.get("a")],
    [({ keys }) => keys.put("a", "v", false), ({ keys }) => keys.put("a", "v")],
    [({ keys }) => keys.put("a", "v", { lease: 5n, ttlMs: 9 }), ({ keys }) => keys.put("a", "v", { lease: 5n })],
    [({ kv }) => kv.get("a", 0), ({ kv }) => kv.get("a")],
    [({ etcd }) => etcd.keyspace("k/", json(null as never)).put("a", 1), ({ keys }) => keys.put("a", "1")],
    [
      ({ etcd, keys }) => etcd.commit({ then: new Set([keys.op.delete("a")]) }),
      ({ etcd, keys }) => etcd.commit({ then: [keys.op.delete("a")] }),
    ],
    [({ kv }) => kv.put("a", [1, 2], { lease: "5" }), ({ kv }) => kv.put("a", Uint8Array.of(1, 2), { lease: 5n })],
    [({ kv }) => kv.get("a", { limit: "5", prefix: 0, ttl: 5 }), ({ kv }) => kv.get("a", { limit: 5 })],
    [({ kv }) => kv.get("a", { limit: Number.POSITIVE_INFINITY }), ({ kv }) => kv.get("a")],
    [({ kv }) => kv.get("a", { metadata: new Map([["a", "b"]]) }), ({ kv }) => kv.get("a")],
    [
      ({ kv }) => kv.get("a", { sort: { order: "DESCEND" } }),
      ({ kv }) => kv.get("a", { sort: { by: "KEY", order: "DESCEND" } }),
    ],
    [({ kv }) => kv.compact("5"), ({ kv }) => kv.compact(5)],
    [({ kv }) => kv.txn(when("==", undefined)), ({ kv }) => kv.txn(when("=", 0))],
    [({ lease }) => lease.grant("5"), ({ lease }) => lease.grant(5)],
    [({ keys }) => keys.count({ startKey: false, endKey: false }), ({ keys }) => keys.count()],
    [({ lease }) => lease.revoke("5", { signal: null }), ({ lease }) => lease.revoke(5n)],
  ])("sends the same request: %s", async (loose, strict) => {
    const expected = await requestsOf(strict);
    expect(expected).toHaveLength(1);
    expect(await requestsOf(loose)).toEqual(expected);
  });

  it("makes a client from a program's own settings", () => {
    const settings = { region: "eu", tls: null, credentials: { username: undefined, password: undefined } };
    expect(connect("127.0.0.1:1", settings).status).toBe("idle");
  });
});

it.each([
  "http://app:secret@host:2379",
  "app:secret@host:2379",
  "https://secret@host",
  "etcd://app:secret@host",
  "a:1,http://app:secret,secret/@secret@host:2379",
])("connect does not show the password in %s", (endpoint) => {
  expect(() => connect(endpoint)).toThrow(/^(?!.*secret).*@host.*as credentials/);
});

it.each([
  ["a:1, b:2,", ["a:1", "b:2"]],
  ["http://a:1,unix:///x", ["http://a:1", "unix:///x"]],
  ["unix:///x,y", ["unix:///x,y"]],
  ["unix:///x,unix:///y", ["unix:///x", "unix:///y"]],
])("connect splits the endpoints %j", (text, endpoints) => {
  expect(connect(text).client.endpoints).toEqual(endpoints);
});

it.each([
  "http://host:2379?password=secret",
  "http://host?password=secret",
  "etcd://host/#secret",
  "http://host:2379?password=a@secret",
  "http://app:secret?secret@host",
])("connect does not show the query of %s", (endpoint) => {
  expect(() => connect(endpoint)).toThrow(/^(?!.*secret).*is not host:port/);
});

it.each([
  ["http", "destroy"],
  ["http", "end"],
  ["http", "resetAndDestroy"],
  ["https", "destroy"],
  ["https", "resetAndDestroy"],
])(
  "a proxy without a member is among the causes of a failed %s connection that it ends with %s",
  async (scheme, end) => {
    const server = createServer((socket) =>
      socket
        .on("error", () => {})
        .resume()
        [end](),
    );
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    await using etcd = connect(`${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`, { timeoutMs: 0 });
    await expect(etcd.keyspace("").get("k")).rejects.toThrow(/member down.*proxy.*tls.*waitForReady: true/i);
  },
);

it("a proxy without a member is among the causes of a connection that times out", async () => {
  const server = createServer((socket) => socket.on("error", () => {}).resume());
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  await using etcd = connect(`127.0.0.1:${(server.address() as AddressInfo).port}`, {
    timeoutMs: 0,
    dialTimeoutMs: 20,
  });
  await expect(etcd.keyspace("").get("k")).rejects.toThrow(/timed out.*member down.*proxy.*waitForReady: true/);
});

it("a call that reaches no server does not show an endpoint's query", async () => {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  await using etcd = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}/?password=secret`);
  await expect(etcd.client.kv.get("k", { timeoutMs: 100 })).rejects.toThrow(/^(?!.*secret).*127\.0\.0\.1/);
});
