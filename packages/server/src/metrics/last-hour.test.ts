import { beforeEach, expect, test } from "vitest";
import { LastHour } from "./last-hour.js";
import { MemberMetrics } from "./member-metrics.js";

let metrics: MemberMetrics;
let lastHour: LastHour;
let now: number;

beforeEach(() => {
  metrics = new MemberMetrics({ extensive: false });
  lastHour = new LastHour({ metrics, refresh: () => undefined, tickMs: 100 });
  now = 5000;
  lastHour.ticked(now);
});

/** Ticks for so long, the last one late by so much. */
function pass(seconds: number, lateMs = 0): void {
  for (const end = now + seconds * 1000; now < end;) {
    now += 100;
    if (now === end) now += lateMs;
    lastHour.ticked(now);
  }
}

function receive(path: string, messages: number): void {
  const method = metrics.grpcMethods.get(path);
  if (method === undefined) throw new Error(`no method ${path}`);
  method.messagesReceived += messages;
}

test("requests are counted by kind, a second", () => {
  receive("/etcdserverpb.KV/Range", 50);
  receive("/etcdserverpb.KV/Put", 10);
  receive("/etcdserverpb.KV/DeleteRange", 10);
  pass(10);
  receive("/etcdserverpb.Lease/LeaseKeepAlive", 5);
  pass(10);
  const { secondsAgo, requests } = lastHour.report(now + 3000);
  expect(secondsAgo).toEqual([13, 3]);
  expect(requests).toEqual({ reads: [5, 0], writes: [2, 0], transactions: [0, 0], leases: [0, 0.5], others: [0, 0] });
});

test("99 of 100 syncs took at most so long, those of one sample alone", () => {
  metrics.walFsyncSeconds.observe(4, 1000);
  pass(10);
  pass(10);
  // Of 100 values between 1 and 2 ms, the 99th.
  metrics.walFsyncSeconds.observe(0.0015, 100);
  pass(10);
  metrics.walFsyncSeconds.observe(1000);
  pass(10);
  expect(lastHour.report(now).logSync).toEqual([4.08, null, 0.00199, 8.19]);
});

test("a loop that was held up shows as the delay of its ticks", () => {
  pass(10, 730);
  pass(10);
  expect(lastHour.report(now).loopDelay).toEqual([0.73, 0]);
  const { count, sum } = metrics.loopDelaySeconds;
  expect([count, sum]).toEqual([201, 0.73]);
});

test("round trips are those of the other members there are", () => {
  metrics.memberId = "1";
  metrics.peer("1");
  Object.assign(metrics.peer("ff"), { active: 1, serverVersion: "3.6.1", entriesBehind: 7 });
  metrics.peer("aa");
  pass(10);
  metrics.peer("ff").roundTripSeconds.observe(0.0001);
  pass(10);
  expect(lastHour.report(now).peers).toEqual({
    255: { version: "3.6.1", isActive: true, entriesBehind: 7, roundTrip: [null, 0.000099] },
    170: { version: "", isActive: false, entriesBehind: null, roundTrip: [null, null] },
  });
  metrics.removePeer("ff");
  pass(10);
  expect(Object.keys(lastHour.report(now).peers)).toEqual(["170"]);
});

test("what is older than an hour is forgotten", () => {
  pass(2 * 3600);
  const { secondsAgo, loopDelay } = lastHour.report(now);
  expect([secondsAgo.length, secondsAgo[0], secondsAgo.at(-1)]).toEqual([360, 3590, 0]);
  expect(loopDelay).toHaveLength(360);
});

test("long pauses count for ten seconds after their end, up to two", () => {
  pass(1, 300);
  expect(lastHour.recentPauses(now)).toBe(0);
  pass(1, 500);
  expect(lastHour.recentPauses(now)).toBe(1);
  pass(1, 500);
  pass(1, 500);
  expect([0, 10_000, 10_001].map((laterMs) => lastHour.recentPauses(now + laterMs))).toEqual([2, 1, 0]);
});
