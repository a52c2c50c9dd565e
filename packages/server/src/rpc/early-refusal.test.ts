import { kv, lease, messageBytes } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { Requests } from "../member/requests.js";
import { noAuth } from "../member/testing/no-auth.js";
import { unseen } from "../member/testing/unseen.js";
import { Scheduler } from "../scheduler/scheduler.js";
import { kvServices } from "./kv.js";
import { leaseServices } from "./lease.js";
import { contextOf, FakeCall } from "./testing/fake-call.js";

const put = (bytes) => ({ key: Uint8Array.of(97), value: new Uint8Array(bytes) });
const txn = (bytes) => ({ success: [{ request: { kind: "requestPut", value: put(bytes) } }] });

test.each([
  ["puts", kv.put, put(10)],
  ["small transactions", kv.txn, txn(10)],
  ["transactions of 2 kB", kv.txn, txn(2000)],
  ["transactions of 15 kB", kv.txn, txn(15_000)],
  ["grants", lease.leaseGrant, { id: 7n, ttl: 10 }],
])("an overloaded member admits half of the %s that were unread for 600 ms", (_, method, request) => {
  const deferred = [];
  const clock = { now: () => 5800, defer: (work) => deferred.push(work) };
  const scheduler = new Scheduler(clock);
  let proposed = 0;
  const requests = new Requests({
    auth: noAuth,
    quota: { allows: () => true },
    backend: () => ({}),
    clock,
    scheduler,
    ...unseen(clock),
    propose: () => void proposed++,
  });
  const member = { clock, requests, scheduler };
  const handlers = new Map([...kvServices(member, { maxTxnOps: 2 }), ...leaseServices(member)]);
  const ask = (arrivedMs, unreadMs) => {
    const call = Object.assign(new FakeCall(), { timeoutMs: 2000, arrivedMs, startedMs: arrivedMs - unreadMs });
    handlers.get(method.path).handle(contextOf(call), messageBytes(method.request, request));
    while (deferred.length > 0) deferred.shift()();
    return call.status?.message;
  };
  ask(5000, 2000);
  ask(5700, 2000);
  proposed = 0;
  const messages = Array.from({ length: 100 }, () => ask(5800, 600));
  expect(proposed).toBe(48);
  expect(messages.filter((message) => message === "etcdserver: too many requests")).toHaveLength(52);
});
