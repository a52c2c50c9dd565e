import { expect, test } from "vitest";
import { HandshakeQueue } from "./handshake-queue.js";

function setUp(waitingMax = 100) {
  const deferred = [];
  const loop = { nowMs: 0, begun: [] };
  const ports = { now: () => loop.nowMs, defer: (callback) => deferred.push(callback), waitingMax: () => waitingMax };
  const queue = new HandshakeQueue(ports);
  const iterate = (count) => {
    for (let i = 0; i < count; i++) deferred.shift()?.();
  };
  const connect = (name, address = "a") => {
    queue.accepted();
    const close = queue.add(address, () => loop.begun.push(name));
    iterate(1);
    return close;
  };
  return Object.assign(loop, { queue, iterate, connect });
}

test.each([
  [250, [2, 3, 4]],
  [1000, [4, 3, 2]],
])("after a client has left in %d ms, the handshakes begin in the order %j", (waitedMs, order) => {
  const loop = setUp();
  const [close] = [1, 2, 3, 4].map((name) => loop.connect(name));
  loop.nowMs = waitedMs;
  close();
  loop.iterate(9);
  expect(loop.begun.splice(0)).toEqual(order);
  expect(loop.queue.isEmpty).toBe(true);
  for (const name of [5, 6]) loop.connect(name);
  loop.iterate(9);
  expect(loop.begun).toEqual([5, 6]);
});

test("addresses take turns", () => {
  const loop = setUp();
  for (const name of [1, 2, 3]) loop.connect(name);
  loop.connect("probe", "b");
  loop.iterate(9);
  expect(loop.begun).toEqual([1, "probe", 2, 3]);
});

test("endless connections neither stop the handshakes nor exceed the limit", () => {
  const loop = setUp(40);
  for (let name = 0; name < 32; name++) loop.connect(name);
  expect(loop.begun).toEqual([0, 1]);
  for (let name = 32; name < 500; name++) loop.connect(name);
  expect(500 - loop.begun.length).toBeLessThanOrEqual(40);
});

test("a probe passes a crowd while that keeps arriving, but a second crowd does not", () => {
  const loop = setUp();
  for (let name = 0; name < 8; name++) loop.connect(name);
  for (const name of ["probe", "second", "third"]) loop.connect(name, "b");
  loop.connect(8);
  loop.connect(9);
  expect(loop.begun).toEqual(["probe"]);
  loop.iterate(20);
  expect([loop.begun.length, new Set(loop.begun).size, loop.queue.isEmpty]).toEqual([13, 13, true]);
});

test("nobody passes if each address has one connection", () => {
  const loop = setUp();
  for (let name = 0; name < 12; name++) loop.connect(name, String(name));
  expect(loop.begun).toEqual([]);
});
