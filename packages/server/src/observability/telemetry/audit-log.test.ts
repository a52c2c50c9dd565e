import { auth, kv, lease, messageBytes, methodsByPath, watch } from "@etcd-ts/api";
import { StatusCode } from "@etcd-ts/grpc";
import { Budget } from "@etcd-ts/store";
import { beforeEach, expect, test } from "vitest";
import type { Clock } from "../../env.js";
import { FakeCall } from "../../rpc/testing/fake-call.js";
import { AuditLog, requestJson } from "./audit-log.js";
import { shownMessage } from "./shown-request.js";

const text = (value: string): Uint8Array => new TextEncoder().encode(value);
const secret = "s3cret";

let lines: Record<string, unknown>[];
let audit: AuditLog;

beforeEach(() => {
  lines = [];
  audit = new AuditLog({
    clock: { now: () => 2, wallTime: () => 1_000 } as Clock,
    lines: { write: (line) => void lines.push(JSON.parse(line)) },
    authentication: { callerOf: () => ({ username: "alice", authRevision: 1 }) },
    currentRevision: () => 42,
  });
});

function record(path: string, more: object = {}) {
  const method = methodsByPath.get(path);
  if (method === undefined) throw new Error(path);
  const call = new FakeCall();
  return audit.begin(Object.assign(call, { peer: { ...call.peer, ...more } }), method);
}

test("who did what to which key, from where, with which result", () => {
  const put = record(kv.put.path, { isGateway: true });
  put.received(messageBytes(kv.put.request, { key: text("a"), value: text(secret) }));
  put.ended(StatusCode.ok);
  expect(lines).toEqual([
    {
      ts: "1970-01-01T00:00:01.000Z",
      method: "/etcdserverpb.KV/Put",
      request: { key: "a", value_size: 6 },
      user: "alice",
      address: "127.0.0.1:1",
      via: "gateway",
      code: "OK",
      changed: false,
      revision: 42,
      took_ms: 2,
    },
  ]);
});

test("a write has the revision that it made, even if its caller is gone and the store has moved on", () => {
  const call = new FakeCall();
  const put = audit.begin(call, kv.put);
  audit.applied(call, { kind: "put", revision: 40, prevKv: undefined });
  put.ended(StatusCode.cancelled);
  expect(lines[0]).toMatchObject({ changed: true, revision: 40 });
});

test("a refused call has no revision", () => {
  record(kv.range.path).ended(StatusCode.permissionDenied);
  expect(lines[0]).toMatchObject({ code: "PermissionDenied" });
  expect(lines[0]).not.toHaveProperty("revision");
});

test("a stream has a line for each watch, and one for its end", () => {
  const call = new FakeCall();
  const stream = audit.begin(call, watch.watch);
  const request = { requestUnion: { kind: "createRequest", value: { key: text("a"), rangeEnd: text("b") } } } as const;
  audit.watchHandled(call, messageBytes(watch.watch.request, request), undefined);
  stream.ended(StatusCode.cancelled);
  expect(lines.map(({ request, code }) => [request, code])).toEqual([
    [{ create_request: { key: "a", range_end: "b" } }, undefined],
    [undefined, "Canceled"],
  ]);
});

test("neither values nor secrets are told", () => {
  const value = text(secret);
  const compare = { key: text("a"), target: 3, targetUnion: { kind: "value", value } } as const;
  const success = [{ request: { kind: "requestPut", value: { key: text("a"), value } } }] as const;
  const shown = [
    requestJson(kv.txn, messageBytes(kv.txn.request, { compare: [compare], success })),
    requestJson(auth.userAdd, messageBytes(auth.userAdd.request, { name: "bob", password: secret })),
    requestJson(auth.authenticate, messageBytes(auth.authenticate.request, { name: "bob", password: secret })),
  ];
  expect(shown).toEqual([
    '{"compare":[{"target":"VALUE","key":"a","value_size":6}],"success":[{"request_put":{"key":"a","value_size":6}}]}',
    '{"name":"bob"}',
    '{"name":"bob"}',
  ]);
});

test("what is written quickly is what the slow way writes", () => {
  const keys = ["", "a", 'quote"\\', "é", "\0", "x".repeat(2000)].map(text);
  for (const key of [...keys, Uint8Array.of(0xff)]) {
    for (const more of [{}, { value: text("v") }, { value: text("v"), lease: 7n }, { prevKv: true }]) {
      const bytes = messageBytes(kv.put.request, { key, ...more });
      const slow = shownMessage(kv.put.request.typeName, kv.put.request.decode(bytes));
      expect(requestJson(kv.put, bytes)).toBe(JSON.stringify(slow));
    }
    for (const more of [{}, { rangeEnd: text("z") }, { limit: 3 }]) {
      const bytes = messageBytes(kv.range.request, { key, ...more });
      const slow = shownMessage(kv.range.request.typeName, kv.range.request.decode(bytes));
      expect(requestJson(kv.range, bytes)).toBe(JSON.stringify(slow));
    }
  }
  expect(requestJson(lease.leaseGrant, Uint8Array.of(0xff))).toBe('"malformed"');
});

test("a large transaction is shown whole once it is decoded in slices, and else by its beginning", () => {
  const put = { request: { kind: "requestPut", value: { key: text('k"'), value: text(secret) } } } as const;
  const nested = { request: { kind: "requestTxn", value: { failure: Array(130).fill(put) } } } as const;
  const bytes = messageBytes(kv.txn.request, { compare: [{ key: text("c") }], success: Array(30).fill(nested) });
  const request = kv.txn.request.decode(bytes);
  let slices = 0;
  for (const isDecoded of [true, false]) {
    const call = new FakeCall();
    const txn = audit.begin(call, kv.txn);
    txn.received(bytes);
    const budget = new Budget(1000);
    for (const _ of isDecoded ? audit.txnDecoded(call, request, budget) : [])
      [budget.left, slices] = [1000, slices + 1];
    txn.ended(StatusCode.ok);
  }
  expect(slices).toBeGreaterThan(10);
  expect(lines[0]?.["request"]).toEqual(shownMessage(kv.txn.request.typeName, request));
  expect(lines[1]?.["request"]).toMatchObject({ compare: [{ key: "c" }], truncated_size: bytes.length });
});

test("a long name is shortened", () => {
  const request = messageBytes(auth.authenticate.request, { name: "\x7f".repeat(1_500_000), password: secret });
  expect(JSON.parse(requestJson(auth.authenticate, request))).toEqual({
    name: `${"\x7f".repeat(1024)}… (1500000 characters)`,
  });
});
