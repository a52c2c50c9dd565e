import { type InternalField, kv, type Method, messageBytes } from "@etcd-ts/api";
import type { PutRequestInit } from "@etcd-ts/api/etcdserverpb";
import type { Mvcc, Outcome, Quota } from "@etcd-ts/store";
import { beforeEach, expect, test } from "vitest";
import type { ProposalDone } from "../consensus/proposals.js";
import type { Clock } from "../env.js";
import { MemberHeaders } from "../member/member-headers.js";
import { Requests } from "../member/requests.js";
import { noAuth } from "../member/testing/no-auth.js";
import { unseen } from "../member/testing/unseen.js";
import { Scheduler } from "../scheduler/scheduler.js";
import { kvServices } from "./kv.js";
import type { KvMember } from "./kv-member.js";
import { contextOf, FakeCall } from "./testing/fake-call.js";

let proposed: { readonly field: InternalField; readonly request: Uint8Array; readonly done: ProposalDone }[];
let flushes: (() => void)[];
let member: KvMember;

beforeEach(() => {
  proposed = [];
  flushes = [];
  const requests = new Requests({
    auth: noAuth,
    quota: { allows: () => true } as unknown as Quota,
    backend: () => ({}) as never,
    clock: {} as never,
    lessor: {} as never,
    scheduler: new Scheduler({} as Clock),
    ...unseen({ now: () => 0 } as Clock),
    propose: (field, request, _sender, done) => void proposed.push({ field, request: request.slice(), done }),
    linearizableRead: (done) => done(undefined),
    raiseNoSpace: (done) => done(),
  });
  member = {
    clock: {} as Clock,
    mvcc: { currentRevision: () => 9 } as Mvcc,
    headers: new MemberHeaders({ clusterId: 1n, memberId: 2n }, () => 3),
    requests,
    backend: { flush: () => new Promise((resolve) => flushes.push(resolve)) },
  };
});

function ask(method: Pick<Method<unknown, unknown, unknown, unknown>, "path">, request: Uint8Array): FakeCall {
  const call = new FakeCall();
  const handler = kvServices(member, { maxTxnOps: 2, maxRequestBytes: 1000 }).get(method.path);
  if (handler?.kind === "request") handler.handle(contextOf(call), request);
  return call;
}

const header = { clusterId: 1n, memberId: 2n, raftTerm: 3 };
const put = (request: PutRequestInit): Uint8Array => messageBytes(kv.put.request, request);
const key = Uint8Array.of(97);

test("a put is proposed as it came, and answered with its revision", () => {
  const request = put({ key, value: key, lease: 7n });
  const call = ask(kv.put, request);
  expect(proposed).toMatchObject([{ field: 4, request }]);
  proposed[0]?.done({ kind: "put", revision: 5, prevKv: undefined });
  expect(kv.put.response.decode(call.responses[0]!)).toMatchObject({ header: { ...header, revision: 5 } });
});

test("what Go's encoder would not have written is encoded again: Go members must be able to read the log", () => {
  const unknownField = [0xf8, 0x01, 1];
  ask(kv.put, Uint8Array.of(...put({ key }), ...unknownField));
  ask(kv.deleteRange, Uint8Array.of(...messageBytes(kv.deleteRange.request, { key }), ...unknownField));
  expect(proposed.map(({ request }) => request)).toEqual([put({ key }), messageBytes(kv.deleteRange.request, { key })]);
});

test.each([
  [kv.put, put({}), "etcdserver: key is not provided"],
  [kv.put, Uint8Array.of(0xff), "grpc: error unmarshalling request"],
  [kv.deleteRange, new Uint8Array(0), "etcdserver: key is not provided"],
])("%o refuses without a proposal", (method, request, message) => {
  expect(ask(method, request).status?.message).toContain(message);
  expect(proposed).toEqual([]);
});

test("a transaction that only reads, within others too, is not proposed", () => {
  const read = { request: { kind: "requestRange", value: { key } } } as const;
  const write = { request: { kind: "requestPut", value: { key } } } as const;
  const within = (op: typeof read | typeof write): Uint8Array =>
    messageBytes(kv.txn.request, { success: [{ request: { kind: "requestTxn", value: { failure: [op] } } }] });
  const reads: unknown[] = [];
  const { requests } = member;
  const readLong: typeof requests.readLong = (_context, long) => void reads.push(long);
  member = { ...member, requests: { ...requests, readLong, write: requests.write.bind(requests) } };
  ask(kv.txn, within(read));
  expect([proposed.length, reads.length]).toEqual([0, 1]);
  ask(kv.txn, within(write));
  expect([proposed.length, reads.length]).toEqual([1, 1]);
});

test("a physical compaction is answered once its work is done and in the database", async () => {
  const waiting: (() => void)[] = [];
  const completion = { onDone: (callback: () => void) => void waiting.push(callback) };
  const call = ask(kv.compact, messageBytes(kv.compact.request, { revision: 4, physical: true }));
  proposed[0]?.done({ kind: "compaction", revision: 9, physical: true, completion } as unknown as Outcome);
  expect([call.ended, flushes.length]).toEqual([false, 0]);
  for (const compacted of waiting) compacted();
  expect(call.ended).toBe(false);
  for (const flushed of flushes) flushed();
  await Promise.resolve();
  expect(kv.compact.response.decode(call.responses[0]!)).toMatchObject({ header: { ...header, revision: 9 } });
});

test("a transaction's answer that no message can hold is refused, whatever carries the call", () => {
  const call = ask(
    kv.txn,
    messageBytes(kv.txn.request, { success: [{ request: { kind: "requestPut", value: { key } } }] }),
  );
  const kvs = new Array<Uint8Array>(2048).fill(new Uint8Array(1 << 20));
  const range = { kind: "range", revision: 5, count: 1, more: false, kvs, kvCount: 1, lastKey: "a" } as const;
  proposed[0]?.done({ kind: "txn", revision: 5, succeeded: true, responses: [range] });
  expect(call.status).toEqual({ code: 8, message: expect.stringMatching(/larger than max \(\d+ vs. 2147483647\)$/) });
});
