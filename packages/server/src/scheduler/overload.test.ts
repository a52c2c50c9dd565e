import { describe, expect, test } from "vitest";
import { Overload } from "./overload.js";
import { SimulatedMember } from "./testing/simulated-member.js";

/** Both kinds have a capacity of about 500 a second. The bytes of 16,000 grants fit into the largest window. */
const updates = { writeBytes: 16_500, readMs: 0.05, writeMs: 1.95, applyMs: 0.3, roundTripMs: 5 };
const grants = { writeBytes: 1040, readMs: 0.05, writeMs: 1.95, applyMs: 1, roundTripMs: 5 };
const capacity = 500;
const timeoutMs = 2000;

/** An open loop. Returns the attempts, to which later ones are added. */
function offer(member, flow, { perSecond, ms, attempts = 1, ...options }) {
  const calls = [];
  const attempt = (left) => {
    const done = (result) => result !== "ok" && left > 1 && attempt(left - 1);
    calls.push(member.call(flow, { timeoutMs, ...options, done }));
  };
  for (let i = 0; i < (perSecond * ms) / 1000; i++) member.after((1000 * i) / perSecond, () => attempt(attempts));
  return calls;
}

function callers(member, count, ms) {
  const untilMs = member.nowMs + ms;
  const again = () => member.nowMs < untilMs && member.call("busy", { timeoutMs, done: again });
  for (let i = 0; i < count; i++) member.after(i / 10, again);
}

const burst = (member, flow, count, options) => Array.from({ length: count }, () => member.call(flow, options));
const results = (calls) => [...new Set(calls.map(({ result }) => result))];
const count = (calls, result) => calls.filter((call) => call.result === result).length;

function stall(times, stallMs, options) {
  const member = new SimulatedMember(times);
  const calls = offer(member, "busy", { perSecond: 0.6 * capacity, ms: 15_000, ...options });
  offer(member, "light", { perSecond: 2, ms: 15_000 });
  member.run(3000);
  member.stalledUntilMs = member.nowMs + stallMs;
  member.run(14_000);
  return calls;
}

function goodput(member, fromMs, toMs) {
  const served = member.calls.filter(({ result, endedMs }) => result === "ok" && endedMs >= fromMs && endedMs < toMs);
  return served.length / ((toMs - fromMs) / 1000) / capacity;
}

describe.each([
  ["updates", updates],
  ["grants", grants],
])("a surge of %s", (_, times) => {
  test.each([
    [1.2, 1, 0.9],
    [2, 1, 0.9],
    [2, 3, 0.85],
    [5, 1, 0.85],
    [5, 3, 0.6],
  ])("at %d times the capacity, with %d attempts, keeps %d of it", (factor, attempts, share) => {
    const member = new SimulatedMember(times);
    offer(member, "busy", { perSecond: factor * capacity, ms: 24_000, attempts });
    const light = offer(member, "light", { perSecond: 2, ms: 24_000 });
    member.run(24_000 + 2 * timeoutMs);
    const later = offer(member, "busy", { perSecond: 100, ms: 1000 });
    member.run(3000);

    expect(goodput(member, 12_000, 24_000)).toBeGreaterThan(share);
    expect(results(light)).toEqual(["ok"]);
    expect(count(member.applied, "timeout") / member.applied.length).toBeLessThan(0.1);
    expect(count(member.applied, "refused")).toBe(0);
    expect(Math.max(...later.map((call) => call.endedMs - call.arrivedMs))).toBeLessThan(100);
    const order = member.applied.filter(({ flow }) => flow === "busy").map(({ arrivedMs }) => arrivedMs);
    expect(order).toEqual(order.toSorted((a, b) => a - b));
  });

  test("from ten times too many callers that retry at once keeps most of the capacity", () => {
    const member = new SimulatedMember(times);
    callers(member, 10 * capacity, 20_000);
    member.run(20_000);
    expect(goodput(member, 10_000, 20_000)).toBeGreaterThan(0.75);
  });

  test("from many clients with few calls each keeps most of the capacity", () => {
    const member = new SimulatedMember(times);
    for (let i = 0; i < 20 * 2 * capacity; i++) member.after(i, () => member.call(`client ${i}`, { timeoutMs }));
    member.run(20_000);
    expect(goodput(member, 10_000, 20_000)).toBeGreaterThan(0.85);
  });

  test("refuses no call of a light flow that has waited because the queue stood still", () => {
    const member = new SimulatedMember(times);
    const surge = offer(member, "busy", { perSecond: 3 * capacity, ms: 12_000 });
    member.run(6000);
    member.stalledUntilMs = member.nowMs + 1000;
    const light = offer(member, "light", { perSecond: 10, ms: 400 });
    member.times = { ...times, writeBytes: 40_000 };
    member.run(8000);
    expect(count(surge, "refused")).toBeGreaterThan(1000);
    expect(results(light)).toEqual(["ok"]);
  });

  test("refuses no call without a deadline, or with a longer one", () => {
    const member = new SimulatedMember(times);
    const surge = offer(member, "busy", { perSecond: 3 * capacity, ms: 12_000 });
    member.run(6000);
    const patient = [...burst(member, "busy", 500), ...burst(member, "other", 500, { timeoutMs: 6000 })];
    member.run(8000);
    expect(count(surge, "refused")).toBeGreaterThan(1000);
    expect(results(patient)).toEqual(["ok"]);
  });
});

describe.each([
  ["updates", updates],
  ["grants", grants],
])("a healthy member refuses no %s", (_, times) => {
  test("of a burst that needs nearly all of its deadline", () => {
    const member = new SimulatedMember(times);
    const calls = burst(member, "import", 10_000, { timeoutMs: 21_000 });
    member.run(21_000);
    expect(results(calls)).toEqual(["ok"]);
  });

  test.each([
    ["short deadlines", "import", { timeoutMs: 50 }],
    ["short deadlines", "other", { timeoutMs: 50 }],
    ["cancellations", "import", { timeoutMs: 5000, cancelMs: 50 }],
    ["late cancellations", "import", { timeoutMs: 5000, cancelMs: 3000 }],
  ])("of a burst beside %s in the flow %s", (_, flow, options) => {
    const member = new SimulatedMember(times);
    offer(member, flow, { perSecond: 100, ms: 6000, ...options });
    member.run(1000);
    const calls = burst(member, "import", 1600, { timeoutMs: 5000 });
    member.run(5000);
    expect(results(calls)).toEqual(["ok"]);
  });

  test.each([
    ["has missed its deadline", { timeoutMs }],
    ["was cancelled", { cancelMs: 2200 }],
  ])("of a burst that follows one which %s", (_, options) => {
    const member = new SimulatedMember(times);
    offer(member, "other", { perSecond: 0.9 * capacity, ms: 1000 });
    member.run(1100);
    const first = burst(member, "other", 3000, options);
    member.run(2700);
    const calls = burst(member, "import", 700, { timeoutMs });
    member.run(3000);
    expect([results(first), results(calls)]).toEqual([["ok", "timeout"], ["ok"]]);
  });

  test("of a burst after another client has kept cancelling its calls", () => {
    const member = new SimulatedMember(times);
    offer(member, "other", { perSecond: 2 * capacity, ms: 6000, timeoutMs: undefined, cancelMs: 2200 });
    member.run(8700);
    const calls = burst(member, "import", 700, { timeoutMs });
    member.run(3000);
    expect(results(calls)).toEqual(["ok"]);
  });

  test.each([1000, 1900, 2000, 2500, 3000, 6000])("after a stall of %d ms", (stallMs) => {
    const calls = stall(times, stallMs);
    expect(count(calls, "refused")).toBe(0);
    expect(count(calls, "timeout")).toBeLessThan((0.6 * capacity * stallMs) / 1000);
  });

  test("when the round trip becomes long", () => {
    const member = new SimulatedMember(times);
    const calls = offer(member, "busy", { perSecond: 0.2 * capacity, ms: 15_000 });
    member.run(3000);
    member.times = { ...times, roundTripMs: 1400 };
    member.run(14_000);
    expect(results(calls)).toEqual(["ok"]);
  });

  test("for long after a surge, when its steady callers need most of their deadline", () => {
    const member = new SimulatedMember(times);
    callers(member, 1.5 * capacity, 30_000);
    const surge = offer(member, "busy", { perSecond: 3 * capacity, ms: 6000 });
    member.run(32_000);
    expect(count(surge, "refused")).toBeGreaterThan(1000);
    expect(results(member.calls.filter(({ arrivedMs }) => arrivedMs > 14_000))).toEqual(["ok"]);
  });
});

describe("calls that have waited in their socket", () => {
  const unread = (arrivedMs, unreadMs, ms = timeoutMs) => ({
    timeoutMs: ms,
    startedMs: arrivedMs - unreadMs,
    arrivedMs,
    ended: false,
    refuse() {},
  });
  const admitted = (rule, call) =>
    Array.from({ length: 1000 }, () => rule.refusesEarly(call, 0)).filter((is) => !is).length;

  test("are all admitted until calls have kept expiring there, and then fewer the longer they have waited", () => {
    const rule = new Overload("gets");
    expect(admitted(rule, unread(5000, 1900))).toBe(1000);
    expect(admitted(rule, unread(5000, 2000))).toBe(1000);
    expect(admitted(rule, unread(5700, 2000))).toBe(0);
    const counts = [400, 600, 1000, 1400].map((ms) => admitted(rule, unread(5800, ms)));
    expect(counts).toEqual([1000, 487, 48, 0]);
    expect(admitted(rule, unread(5800, 4000, 5000))).toBe(1000);
  });

  test("may then wait in a queue for a third of the time that they have left", () => {
    const rule = new Overload("gets");
    for (const arrivedMs of [5000, 5700]) rule.refusesEarly(unread(arrivedMs, 2000), 0);
    const begins = (waitedMs) => rule.begins(unread(5800, 800), 5800, 5800 + waitedMs, waitedMs);
    expect([begins(390), begins(410)]).toEqual([true, false]);
  });
});

test("a stall starts no overload on a member that was idle for long before", () => {
  const rule = new Overload("writes");
  for (let nowMs = 600_000; nowMs <= 605_000; nowMs += 10) rule.served(nowMs);
  rule.served(608_000);
  for (const arrivedMs of [605_100, 606_000]) rule.missed({ timeoutMs: 2000, arrivedMs }, 608_001);
  expect(rule.missedMsAt(608_001)).toBe(0);
});
