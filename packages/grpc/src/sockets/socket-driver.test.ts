import { Duplex } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { TimeBudget } from "../core/time-budget.js";
import { SocketDriver } from "./socket-driver.js";

/** A frame takes 0.05 ms. */
function setUp() {
  let nowMs = 0;
  const deferred = [];
  const clock = { now: () => nowMs, defer: (callback) => deferred.push(callback) };
  const budget = new TimeBudget(clock);
  const open = async (frameBytes) => {
    const socket = Object.assign(new Duplex({ read() {} }), { setNoDelay() {} });
    const received = [];
    const receive = (bytes) => {
      received.push(Buffer.from(bytes));
      connection.frameCount += bytes.length / frameBytes;
      nowMs += bytes.length / frameBytes / 20;
    };
    const lost = vi.fn(() => Buffer.concat(received).length);
    const connection = { receive, lost, fellBehind: vi.fn(), frameCount: 0, flush: () => [], readDelayMs: 0 };
    new SocketDriver(socket, connection, clock, undefined, { budget }).start(undefined);
    await setImmediate();
    return { socket, connection, received, sizes: () => received.map(({ length }) => length) };
  };
  /** Returns how long the iteration took. */
  const iterate = async (poll = () => {}) => {
    const beganMs = nowMs;
    poll();
    for (const callback of deferred.splice(0)) callback();
    await setImmediate();
    return nowMs - beganMs;
  };
  return { open, iterate };
}

test("a connection that had to wait gets its chunks as one, and is then read at once again", async () => {
  const { open, iterate } = setUp();
  const { socket, sizes } = await open(10);
  for (const size of [2000, 10, 20, 30]) socket.push(Buffer.alloc(size));
  await iterate();
  expect(sizes()).toEqual([2000]);
  await iterate();
  socket.push(Buffer.alloc(5));
  expect(sizes()).toEqual([2000, 60, 5]);
});

test("a backlog of small frames is read in parts, with an iteration after each share, and nothing is lost", async () => {
  const { open, iterate } = setUp();
  const { socket, connection, received } = await open(400);
  const sent = Array.from({ length: 200 }, (_, at) => Buffer.alloc(16_000, at));
  const iterationsMs = [await iterate(() => [...sent, null].map((chunk) => socket.push(chunk)))];
  while (connection.lost.mock.calls.length === 0 && iterationsMs.length < 1000) iterationsMs.push(await iterate());
  expect(Buffer.concat(received).equals(Buffer.concat(sent))).toBe(true);
  expect(connection.lost).toHaveNthReturnedWith(1, 3_200_000);
  // The turn in which it becomes a backlog, that lane's share, and the turn that ends it.
  expect(Math.max(...iterationsMs)).toBeLessThanOrEqual(35);
});

test("a light connection passes those with a backlog, and only these have their lag measured", async () => {
  const { open, iterate } = setUp();
  const [busy, light] = [await open(400), await open(400)];
  for (let count = 0; count < 200; count++) busy.socket.push(Buffer.alloc(16_000));
  light.socket.push(Buffer.alloc(7));
  for (let count = 0; count < 3; count++) await iterate();
  light.socket.push(Buffer.alloc(15_000));
  expect([light.sizes(), busy.socket.readableLength > 0]).toEqual([[7, 15_000], true]);
  expect(busy.connection.fellBehind).toHaveBeenCalled();
  expect(light.connection.fellBehind).not.toHaveBeenCalled();
});
