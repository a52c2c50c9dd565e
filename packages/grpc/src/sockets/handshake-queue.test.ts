import { expect, test } from "vitest";
import { TimeBudget } from "../core/time-budget.js";
import { HandshakeQueue } from "./handshake-queue.js";

/** The lane has used its share of the first iteration. */
function setUp(waitingMax = 100) {
  const deferred = [];
  const loop = { nowMs: 0, begun: [] };
  const clock = { now: () => loop.nowMs, defer: (callback) => deferred.push(callback) };
  const budget = new TimeBudget(clock);
  budget.charge("handshakes", 1000);
  const queue = new HandshakeQueue(clock, budget);
  const iterate = (count) => {
    for (let i = 0; i < count; i++) deferred.shift()?.();
  };
  const connect = (name, address = "a") => queue.add(address, waitingMax, () => loop.begun.push(name));
  return Object.assign(loop, { budget, iterate, connect });
}

test.each([
  [250, [2, 3, 4]],
  [1000, [4, 3, 2]],
])("after a client has left in %d ms, the handshakes begin in the order %j", (waitedMs, order) => {
  const loop = setUp();
  const closes = [1, 2, 3, 4].map((name) => loop.connect(name));
  loop.nowMs = waitedMs;
  closes[0]();
  loop.iterate(9);
  expect(loop.begun.splice(0)).toEqual(order);
  for (const close of closes) close();
  loop.budget.charge("handshakes", 1000);
  for (const name of [5, 6]) loop.connect(name);
  loop.iterate(9);
  expect(loop.begun).toEqual([5, 6]);
});

test("handshakes begin at once while their lane has time, and then two in an iteration", () => {
  const loop = setUp();
  loop.iterate(2);
  for (let name = 0; name < 7; name++) loop.connect(name);
  const counts = Array.from({ length: 5 }, () => {
    loop.iterate(1);
    return loop.begun.length;
  });
  expect(counts).toEqual([2, 4, 6, 7, 7]);
});

test("addresses take turns", () => {
  const loop = setUp();
  for (const name of [1, 2, 3]) loop.connect(name);
  loop.connect("probe", "b");
  loop.iterate(9);
  expect(loop.begun).toEqual([1, "probe", 2, 3]);
});

test.each([0, 40])("no more than %i connections wait", (waitingMax) => {
  const loop = setUp(waitingMax);
  for (let name = 0; name < 500; name++) loop.connect(name);
  expect(500 - loop.begun.length).toBe(waitingMax);
});
