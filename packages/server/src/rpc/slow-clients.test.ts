/** Clients that stop reading, or leave. */

import { health, kv, lease, load, messageBytes } from "@etcd-ts/api";
import { expect, test, vi } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { ClientPressure, createPressureMetrics } from "./client-pressure.js";
import { Context } from "./context.js";
import { HealthService } from "./health.js";
import { leaseServices } from "./lease.js";
import { loadServices } from "./load.js";
import { rangeStream } from "./range-stream.js";
import { reflectionServices } from "./reflection.js";
import { internalError, statusOf } from "./status.js";
import { contextOf, FakeCall, LogLines } from "./testing/fake-call.js";

const empty = new Uint8Array(0);

class UnreadCall extends FakeCall {
  isPaused = false;
  drain = () => {};
  override sendPieces = () => false;
  override pauseReceiving() {
    this.isPaused = true;
  }

  override resumeReceiving() {
    this.isPaused = false;
  }

  override onDrain(callback) {
    this.drain = callback;
  }
}

function openKeepAlive(call: FakeCall) {
  const services = leaseServices({
    headerFields: () => ({}),
    mvcc: { currentRevision: () => 1 },
    clock: { now: () => 0 },
    requests: { whenKeysAllowed: (_context, _access, _keys, done) => done() },
    leases: { renew: (_id, done) => done({ ttl: 5 }) },
  });
  return services.get(lease.leaseKeepAlive.path).open(contextOf(call));
}

const listServices = Uint8Array.of(0x3a, 0);

test.each([
  ["keepalive", openKeepAlive, messageBytes(lease.leaseKeepAlive.request, { id: 1n })],
  ["reflection", [...reflectionServices.values()][0].open, listServices],
])("a %s stream takes no requests until its responses are read", (_name, open, request) => {
  const call = new UnreadCall();
  open(call).onMessage(request);
  expect(call.isPaused).toBe(true);
  call.drain();
  expect(call.isPaused).toBe(false);
});

test("a health watcher that has left is forgotten", () => {
  const [service, call] = [new HealthService(), new FakeCall()];
  const send = vi.spyOn(call, "send");
  service.handlers().get(health.watch.path).handle(contextOf(call), empty);
  call.cancel();
  service.setServing(false);
  expect(send).toHaveBeenCalledOnce();
});

test("a measurement of the load ends with its call", async () => {
  const [clock, call, meter] = [new FakeClock(), new FakeCall(), { start: vi.fn(), end: vi.fn() }];
  loadServices({ clock }, {}, meter).get(load.top.path).handle(contextOf(call), empty);
  call.cancel();
  expect(meter.end).toHaveBeenCalledOnce();
  await clock.advance(60_000);
  expect(meter.end.mock.calls).toEqual(meter.start.mock.calls);
});

const unreadBytes = 1 << 30;

function exhaustedBudget() {
  const [clock, logger] = [new FakeClock(), new LogLines()];
  const room = new ClientPressure({ clock, logger }, createPressureMetrics(), 0);
  room.responseGate.add(unreadBytes);
  const wait = (read: () => void) => {
    const call = new FakeCall();
    new Context(call, { room, logger }).waitForRoom(0, read);
    return call;
  };
  return { clock, logger, room, wait };
}

test("a read that finds no room for its response is refused, and the log names both clients", async () => {
  const { clock, logger, room, wait } = exhaustedBudget();
  const call = wait(() => expect.unreachable());
  await clock.advance(30_000);
  room.reportUnread({ address: "127.0.0.1:2" });
  expect(call.status).toEqual(statusOf("requestTooManyRequests"));
  expect(logger.lines.map(({ fields }) => fields)).toMatchObject([
    { limit: "response-budget", "remote-addr": call.peer.address, "held-bytes": unreadBytes },
    { limit: "unread-responses", "remote-addr": "127.0.0.1:2" },
  ]);
});

test("reads that throw after their wait are logged, and the next one is served", async () => {
  const { clock, logger, room, wait } = exhaustedBudget();
  const faulty = () => {
    throw new Error("a bug");
  };
  const [call, next] = [wait(faulty), vi.fn()];
  room.waitForRoom(new FakeCall(), 0, { goOn: faulty });
  wait(next);
  room.responseGate.add(-unreadBytes);
  await clock.advance(0);
  expect(call.status).toEqual(internalError);
  expect(next).toHaveBeenCalledOnce();
  expect(logger.lines).toMatchObject(Array(2).fill({ fields: { stack: expect.stringContaining("a bug") } }));
});

test("a streamed range reads its next chunk only when the last one has left, and describes it for the log", () => {
  const [call, reads] = [new UnreadCall(), []];
  const readLong = (_context, read, done) => {
    reads.push(read.describe());
    done({ revision: 5, kvs: [], kvCount: 10, more: true, lastKey: "tenth" });
  };
  const [, { handle }] = rangeStream({ mvcc: {}, requests: { readLong } }, { maxRequestBytes: 1000 });
  handle(contextOf(call), messageBytes(kv.range.request, { key: Buffer.from("first"), serializable: true }));
  expect(reads).toEqual([expect.stringContaining("first")]);
  call.drain();
  expect(reads.slice(1)).toEqual([expect.stringContaining("tenth")]);
});
