/** Calls that programs written against release 004d604 make, with the results that release gave. */

import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { decodeBase64, fromJson, isEmptyRange, keyRange, kv, parseJson, rangeContains } from "@etcd-ts/api";
import { connect, EtcdClient, EtcdError, isEtcdError, UnreachableError } from "@etcd-ts/client";
import { run } from "@etcd-ts/ctl";
import { connectInProcess, GrpcServer, type MethodHandler, unary } from "@etcd-ts/grpc";
import { snapshotFromWire } from "@etcd-ts/raft";
import { startEtcd, startMember } from "@etcd-ts/server";
import { expect, test } from "vitest";
import { freePort } from "../../harness/ports.js";
import { nodeClock } from "../../packages/client/src/transport.js";
import { configFromFlags } from "../../packages/server/src/config/load-config.js";
import { portChoices } from "../../packages/server/src/embed/embedded.js";
import { createNodeEnv } from "../../packages/server/src/platform/env.js";
import { noAuth, toAuthPort } from "../../packages/store/src/apply/deprecated.js";
import { Budget, runToEnd } from "../../packages/store/src/budget.js";

const bytes = (text: string) => new TextEncoder().encode(text);

test("decodeBase64 takes a string, and bytes without bounds", () => {
  expect(decodeBase64("aGk=")).toEqual(bytes("hi"));
  expect(decodeBase64("aGk")).toEqual(bytes("hi"));
  expect(decodeBase64(bytes("aGk="))).toEqual(bytes("hi"));
  expect(decodeBase64("")).toEqual(bytes(""));
  expect(decodeBase64("a!k=")).toBeUndefined();
  expect(decodeBase64("\u0161Gk=")).toBeUndefined();
});

test("JSON is read into messages and values", () => {
  const put = fromJson(kv.put.request, '{"key": "aGk=", "lease": "9007199254740993", "prevKv": true}');
  expect(put).toMatchObject({ key: bytes("hi"), lease: 9007199254740993n, prevKv: true });
  expect(fromJson(kv.put.request, "").key).toHaveLength(0);
  expect(() => fromJson(kv.put.request, '{"x": [[1]]}', 2)).toThrow("exceeded max depth");
  expect(() => fromJson(kv.put.request, '{"key": 1}')).toThrow("invalid value for bytes field key");
  expect(parseJson(" [1e400]")).toEqual({
    kind: "array",
    start: 1,
    items: [{ kind: "number", start: 2, text: "1e400" }],
  });
  // Positions count UTF-16 units, and what follows the value is ignored.
  expect(parseJson('{"é😀": "\ud800\\n", "b": null} x')).toEqual({
    kind: "object",
    start: 0,
    members: [
      { key: "é😀", start: 1, value: { kind: "string", start: 8, end: 13, value: "\ud800\n" } },
      { key: "b", start: 15, value: { kind: "null", start: 20 } },
    ],
  });
});

test("key ranges as bytes", () => {
  expect(keyRange(bytes("a"), bytes(""))).toEqual({ lo: bytes("a"), hi: bytes("a\0") });
  expect(rangeContains(keyRange(bytes("a"), bytes("\0")), bytes("z"))).toBe(true);
  expect(rangeContains(keyRange(bytes("a"), bytes("b")), bytes("b"))).toBe(false);
  expect(isEmptyRange(keyRange(bytes("b"), bytes("a")))).toBe(true);
});

test("a snapshot from the wire gets its missing parts", () => {
  const { metadata } = snapshotFromWire({ data: undefined, metadata: { confState: undefined, index: 4, term: 2 } });
  expect(metadata).toMatchObject({ confState: { voters: [] }, index: 4, term: 2 });
});

test("an auth port with one method for each request is asked", () => {
  const sender = { username: "", authRevision: 0 };
  const leases = { keysOf: () => [] };
  const port = toAuthPort({
    ...noAuth,
    refusePut: (_: unknown, { key }: { key: Uint8Array }) => (key[0] === 0x78 ? "permissionDenied" : undefined),
    refuseLeaseRevoke: () => "permissionDenied",
  });
  expect(port.refusePut(sender, "x", { prevKv: false, lease: 0n }, leases)).toBe("permissionDenied");
  expect(port.refusePut(sender, "y", { prevKv: false, lease: 0n }, leases)).toBeUndefined();
  expect(runToEnd(port.refuseKeysTask(sender, "write", ["x"], new Budget(Infinity)))).toBe("permissionDenied");
});

test("a gRPC server takes over a listener of the program, and closes it", async () => {
  const listener = createServer().listen(0, "127.0.0.1");
  await once(listener, "listening");
  const server = new GrpcServer({ services: new Map(), http: (exchange) => void exchange.respond(204, {}, "") });
  server.attach(listener);
  server.flush();
  expect((await fetch(`http://127.0.0.1:${(listener.address() as AddressInfo).port}/`)).status).toBe(204);
  await server.close(0);
  expect(listener.listening).toBe(false);
});

test("calls in process need no clock", async () => {
  const scheduler = { setTimer: () => ({ cancel() {} }), defer: queueMicrotask };
  const arrivedMs = await new Promise((resolve) => {
    const services = new Map([
      ["/a.B/C", { kind: "request", handle: (call) => resolve(call.arrivedMs) } as MethodHandler],
    ]);
    void unary(connectInProcess(services, scheduler), "/a.B/C", { sizeBytes: 0, write() {}, decode() {} });
  });
  expect(arrivedMs).toBe(0);
});

test("with data-dir, startEtcd prefers the ports of etcd; with dataDir or memory, it does not", () => {
  const listeners = (options: Parameters<typeof portChoices>[0]) =>
    portChoices(options).map((flags) => [flags["listen-client-urls"], flags["listen-peer-urls"]]);
  const any = "http://127.0.0.1:0";
  expect(listeners({ "data-dir": "d" })).toEqual([
    [undefined, undefined],
    [any, any],
  ]);
  expect(listeners({ dataDir: "d" })).toEqual([[any, any]]);
  expect(listeners({ memory: true })).toEqual([[any, any]]);
});

test("startMember fills in settings and parts of the environment that were added", async () => {
  const any = "http://127.0.0.1:0";
  const urls = { "listen-client-urls": any, "advertise-client-urls": any, "listen-peer-urls": any };
  const loaded = configFromFlags({ ...urls, memory: "true", "bcrypt-cost": "4" });
  if (loaded.kind !== "run") throw new Error(loaded.kind);
  const { auditLog, backupDir, enableConsole, tracing, log, ...config } = loaded.config;
  const { bcrypt, openJwtKey, ...env } = createNodeEnv({ logLevel: "error" });
  const given = { ...config, leaderTakeover: undefined, log: { level: log.level, format: log.format } };
  const etcd = await startMember(given, { env });
  try {
    expect(etcd.member.settings.leaderTakeover).toBe(true);
    const body = JSON.stringify({ name: "someone", password: "secret" });
    expect((await fetch(`${etcd.clientUrls[0]}/v3/auth/user/add`, { method: "POST", body })).status).toBe(200);
    const metrics = await (await fetch(`${etcd.clientUrls[0]}/metrics`)).text();
    expect(metrics).toMatch(/^nodejs_eventloop_lag_p99_seconds [\d.e-]+$/m);
  } finally {
    await etcd.close();
  }
});

test.each([
  [0, 0],
  [7, 7],
])("etcdctl takes exit code %i from an Io without a terminal", async (result, exitCode) => {
  await using etcd = await startEtcd({ memory: true });
  const io = {
    environment: {},
    out() {},
    error() {},
    readInput: async () => bytes(""),
    async *lines() {},
    readPassword: async () => "",
    interruption: () => new AbortController().signal,
    execute: async () => result,
  };
  expect(await run([`--endpoints=${etcd.endpoints[0]}`, "lock", "name", "program"], io)).toBe(exitCode);
});

test("an aborted call rejects with the signal's reason, which passes for an EtcdError", async () => {
  await using etcd = await startEtcd({ memory: true });
  const client = new EtcdClient({ endpoints: etcd.endpoints });
  try {
    const signal = AbortSignal.abort();
    const error = await client.kv.get("key", { signal }).catch((thrown) => thrown);
    expect(error).toBe(signal.reason);
    expect([isEtcdError(error), error instanceof EtcdError, error.code, error.name]).toEqual([
      true,
      true,
      1,
      "AbortError",
    ]);
    const own = new Error("mine");
    await expect(client.kv.get("key", { signal: AbortSignal.abort(own) })).rejects.toBe(own);
    expect(isEtcdError(own)).toBe(false);
  } finally {
    client.close();
  }
});

test("an EtcdClient waits for a server that does not listen yet; connect does not", async () => {
  const clientUrl = `http://127.0.0.1:${await freePort()}`;
  // On this clock no time passes, however long the start takes.
  const client = new EtcdClient({ endpoints: [clientUrl], timeoutMs: 0, clock: { ...nodeClock, now: () => 0 } });
  const put = client.kv.put("key", "value");
  await using impatient = connect(clientUrl);
  await expect(impatient.keyspace("").get("key")).rejects.toBeInstanceOf(UnreachableError);
  await using _etcd = await startEtcd({ memory: true, clientUrl });
  try {
    expect((await put).header.revision).toBe(2);
  } finally {
    client.close();
  }
});
