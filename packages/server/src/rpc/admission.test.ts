import { auth, cluster, kv, lease, maintenance, messageBytes, watch } from "@etcd-ts/api";
import type { MethodHandler, StreamReceiver } from "@etcd-ts/grpc";
import { beforeEach, expect, test } from "vitest";
import { nobody } from "../auth/authentication.js";
import type { Clock, Timer } from "../env.js";
import type { Caller } from "../member/request-context.js";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { Scheduler } from "../scheduler/scheduler.js";
import { Admission, type AdmittingMember } from "./admission.js";
import type { Context } from "./context.js";
import type { Handlers } from "./method.js";
import { FakeCall, LogLines } from "./testing/fake-call.js";

type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

let logger: LogLines;
let timers: (() => void)[];
let member: Writable<AdmittingMember>;
/** Undefined: the call's token is not known. */
let caller: Caller | undefined;
/** To be called when it is, or is known to be wrong. */
let waiting: (() => void)[];
let asked: string[];

beforeEach(() => {
  logger = new LogLines();
  timers = [];
  const setTimer = (_delayMs: number, callback: () => void): Timer => {
    timers.push(callback);
    return { cancel: () => {} };
  };
  const clock = { now: () => 0, setTimer } as unknown as Clock;
  const metrics = new MemberMetrics({ extensive: false });
  caller = nobody;
  asked = [];
  waiting = [];
  member = {
    clock,
    logger,
    metrics,
    leader: 1n,
    isLearner: false,
    electionTimeoutMs: 1000,
    authentication: { permissions: 0, callerOf: () => caller, learn: (_call, done) => void waiting.push(done) },
    requests: {
      refusalTo: (_asker, access) => {
        asked.push(access);
        return access === "root" ? "permissionDenied" : undefined;
      },
    },
  };
});

function admitted(path: string, services: Handlers): MethodHandler {
  return new Admission(member).admit([services]).get(path) as MethodHandler;
}

const noRequest = new Uint8Array(0);

/** Calls a method whose handler answers at once; returns the text that the call ended with. */
function ask(path: string, request: Uint8Array = noRequest, metadata: Readonly<Record<string, string>> = {}): string {
  const answer = ({ call }: Context): void => call.end({ code: 0, message: "answered" });
  const handler = admitted(path, new Map([[path, { kind: "request", handle: answer }]]));
  const call = Object.assign(new FakeCall(metadata), { path });
  if (handler.kind === "request") handler.handle(call, request);
  return call.status?.message ?? "";
}

const forLearners = "etcdserver: rpc not supported for learner";

test("a learner answers for itself only", () => {
  const range = (serializable: boolean): Uint8Array => messageBytes(kv.range.request, { serializable });
  expect(ask(kv.put.path)).toBe("answered");
  member.isLearner = true;
  expect(ask(kv.put.path)).toBe(forLearners);
  expect(ask(kv.range.path, range(false))).toBe(forLearners);
  expect(ask(kv.range.path, range(true))).toBe("answered");
  expect(ask(maintenance.status.path)).toBe("answered");
});

test("a replica serves what a voter serves", () => {
  Object.assign(member, { isLearner: true, isReplica: true });
  expect(ask(kv.put.path)).toBe("answered");
  expect(ask(kv.range.path, messageBytes(kv.range.request, {}))).toBe("answered");
});

test("an isolated replica sends Go's client elsewhere with the unary calls that need the leader", () => {
  Object.assign(member, { isLearner: true, isReplica: true, isIsolatedReplica: true, leader: 0n });
  const go = { "user-agent": "my-program grpc-go/1.79.0" };
  for (const serializable of [true, false]) {
    const expected = serializable ? "answered" : forLearners;
    const success = [{ request: { kind: "requestRange", value: { serializable } } }] as const;
    expect(ask(kv.range.path, messageBytes(kv.range.request, { serializable }), go)).toBe(expected);
    expect(ask(kv.txn.path, messageBytes(kv.txn.request, { success }), go)).toBe(expected);
  }
  for (const { path } of [maintenance.status, cluster.memberList, lease.leaseLeases, kv.rangeStream]) {
    expect(ask(path, noRequest, go)).toBe("answered");
  }
  expect(ask(auth.authenticate.path, noRequest, go)).toBe(forLearners);
  expect(ask(kv.put.path, noRequest, { "user-agent": "grpc-etcd-ts/1.2.0" })).toBe("answered");
  expect(ask(kv.put.path, noRequest, { "has-other-endpoints": "true" })).toBe(forLearners);
  expect(ask(kv.put.path, noRequest, { ...go, hasleader: "true" })).toBe(forLearners);
  caller = undefined;
  expect(ask(kv.put.path, noRequest, go)).toBe(forLearners);
});

test("what is root's alone, and what is every user's, is refused at admission", () => {
  expect(ask(maintenance.defragment.path)).toBe("etcdserver: permission denied");
  expect(ask(maintenance.status.path)).toBe("answered");
  expect(ask(kv.put.path)).toBe("answered");
  expect(ask(auth.authenticate.path)).toBe("answered");
  expect(asked).toEqual(["root", "user"]);
});

test("a call whose token is not known yet waits, and keeps its request", () => {
  caller = undefined;
  const requests: string[] = [];
  const handle = ({ call }: Context, request: Uint8Array): void => {
    requests.push(Buffer.from(request).toString());
    call.end({ code: 0, message: "" });
  };
  const handler = admitted(kv.put.path, new Map([[kv.put.path, { kind: "request", handle }]]));
  const bytes = Buffer.from("request");
  if (handler.kind === "request") handler.handle(new FakeCall(), bytes);
  bytes.fill(0);
  expect(requests).toEqual([]);
  waiting[0]?.();
  expect(requests).toEqual(["request"]);
});

test("a stream whose token is not known yet gets its messages later, in their order", () => {
  caller = undefined;
  const received: string[] = [];
  const open = (): StreamReceiver => ({
    onMessage: (message) => void received.push(Buffer.from(message).toString()),
    onHalfClose: () => void received.push("end"),
  });
  const handler = admitted(watch.watch.path, new Map([[watch.watch.path, { kind: "stream", open }]]));
  const receiver = handler.kind === "stream" ? handler.open(new FakeCall()) : undefined;
  receiver?.onMessage(Buffer.from("a"));
  receiver?.onMessage(Buffer.from("b"));
  waiting[0]?.();
  receiver?.onMessage(Buffer.from("c"));
  receiver?.onHalfClose();
  expect(received).toEqual(["a", "b", "c", "end"]);
});

test("who asks for a leader is refused while there is none", () => {
  member.leader = 0n;
  expect(ask(kv.put.path)).toBe("answered");
  expect(ask(kv.put.path, noRequest, { hasleader: "true" })).toBe("etcdserver: no leader");
});

test("a handler's exception ends its call, and is logged with its stack", () => {
  const handle = (): void => {
    throw new Error("a bug");
  };
  const handler = admitted(kv.put.path, new Map([[kv.put.path, { kind: "request", handle }]]));
  const call = new FakeCall();
  if (handler.kind === "request") handler.handle(call, noRequest);
  expect(call.status).toEqual({ code: 13, message: "etcdserver: internal error" });
  expect(logger.lines).toMatchObject([{ level: "error", fields: { error: "Error: a bug" } }]);
  expect(logger.lines[0]?.fields?.["stack"]).toContain("admission.test");
});

function openStream(receiver: StreamReceiver, call: FakeCall): StreamReceiver {
  const handler = admitted(watch.watch.path, new Map([[watch.watch.path, { kind: "stream", open: () => receiver }]]));
  if (handler.kind !== "stream") throw new Error("a stream was expected");
  return handler.open(call);
}

test("an exception over a message ends the stream, and later messages are nobody's", () => {
  let messages = 0;
  const onMessage = (): void => {
    messages++;
    throw new Error("a bug");
  };
  const call = new FakeCall();
  const receiver = openStream({ onMessage, onHalfClose: () => {} }, call);
  receiver.onMessage(noRequest);
  receiver.onMessage(noRequest);
  expect([messages, call.status?.code]).toEqual([1, 13]);
});

test("a stream that asked for a leader ends after three looks without one", () => {
  const call = new FakeCall({ hasleader: "true" });
  openStream({ onMessage: () => {}, onHalfClose: () => {} }, call);
  const look = (): void => timers.shift()?.();
  member.leader = 0n;
  look();
  look();
  expect(call.ended).toBe(false);
  look();
  expect(call.status?.message).toBe("etcdserver: no leader");
  expect(timers).toEqual([]);
});

test("the requests that wait for their token are limited in bytes", () => {
  caller = undefined;
  new Scheduler(member.clock, undefined, 10_000);
  const handler = admitted(kv.put.path, new Map([[kv.put.path, { kind: "request", handle: () => {} }]]));
  const refusalOf = (bytes: number) => {
    const call = new FakeCall();
    if (handler.kind === "request") handler.handle(call, new Uint8Array(bytes));
    return call.status?.message;
  };
  expect([10_000, 2000, 100].map(refusalOf)).toEqual([undefined, "etcdserver: too many requests", undefined]);
  waiting[0]?.();
  expect(refusalOf(2000)).toBeUndefined();
});

test("a stream whose handler has thrown gets nothing more", () => {
  let count = 0;
  const fail = (): void => {
    throw new Error(`bug ${++count}`);
  };
  const { path } = watch.watch;
  const handler = admitted(
    path,
    new Map([[path, { kind: "stream", open: () => ({ onMessage: fail, onHalfClose: fail }) }]]),
  );
  const call = new FakeCall();
  const receiver = handler.open(call);
  receiver.onMessage(noRequest);
  receiver.onMessage(noRequest);
  receiver.onHalfClose();
  expect([count, call.status?.code]).toEqual([1, 13]);
});

const largePut = { key: Uint8Array.of(1), value: new Uint8Array(15_000) };
const largeRange = { key: new Uint8Array(15_000) };

test.each([
  ["a put", true, kv.put, largePut],
  [
    "an update",
    true,
    kv.txn,
    { compare: [{ key: largePut.key }], success: [{ request: { kind: "requestPut", value: largePut } }] },
  ],
  ["a transaction that reads", false, kv.txn, { success: [{ request: { kind: "requestRange", value: largeRange } }] }],
  ["a range", false, kv.range, largeRange],
])("the overload rule for writes judges %s by its beginning: %s", (_name, isJudged, method, request) => {
  let judged = false;
  member.requests.refusesEarly = () => (judged = true);
  const handler = admitted(method.path, new Map([[method.path, { kind: "request", handle: () => {} }]]));
  const call = Object.assign(new FakeCall(), { path: method.path });
  handler.screen?.(call, messageBytes(method.request, request).subarray(0, 2000));
  expect(judged).toBe(isJudged);
});
