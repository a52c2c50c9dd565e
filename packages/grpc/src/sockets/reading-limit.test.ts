import { performance } from "node:perf_hooks";
import { Duplex } from "node:stream";
import { setImmediate as iteration } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { ReadingLimit } from "./reading-limit.js";
import { SocketDriver } from "./socket-driver.js";

function setUp() {
  const clock = { nowMs: 0 };
  const deferred = [];
  const budget = { maxMs: () => 20, measure() {} };
  const limit = new ReadingLimit({ now: () => clock.nowMs, defer: (callback) => deferred.push(callback), budget });
  const iterate = () => {
    for (const callback of deferred.splice(0)) callback();
  };
  return { budget, clock, limit, iterate };
}

test.each([16_384, 50])("chunks of %d bytes are read for the share, and again in the next iteration", (bytes) => {
  const { clock, limit, iterate } = setUp();
  while (limit.admits(bytes, clock.nowMs) && clock.nowMs < 1000) clock.nowMs++;
  expect(clock.nowMs).toBeGreaterThanOrEqual(20);
  expect(clock.nowMs).toBeLessThan(45);
  iterate();
  expect(limit.admits(bytes, clock.nowMs)).toBe(true);
});

test("light connections go first, busy ones have a share of their own, and nobody passes those that wait", () => {
  const { clock, limit, iterate } = setUp();
  const turns = [];
  const wait = (frames) => {
    const takeTurn = () => {
      turns.push(frames);
      clock.nowMs += 15;
    };
    limit.wait({ recentFrames: () => frames, takeTurn });
  };
  for (const frames of [900, 40, 3, 800, 20, 700]) wait(frames);
  iterate();
  iterate();
  expect([turns.splice(0), limit.admits(1, clock.nowMs)]).toEqual([[40, 3, 700, 800], false]);
  wait(5);
  for (let count = 0; count < 4; count++) iterate();
  expect([turns, limit.admits(1, clock.nowMs)]).toEqual([[20, 5, 900], true]);
});

test("a connection with a backlog gets no turn while connections are being accepted", () => {
  const { budget, limit, iterate } = setUp();
  const takeTurn = vi.fn();
  budget.isAccepting = true;
  limit.wait({ recentFrames: () => 900, takeTurn });
  for (let count = 0; count < 5; count++) iterate();
  expect(takeTurn).not.toHaveBeenCalled();
  budget.isAccepting = false;
  iterate();
  expect(takeTurn).toHaveBeenCalledOnce();
});

test("a connection that had to wait gets its chunks as one, and only a busy one has its lag measured", async () => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const open = (framesPerChunk) => {
    const socket = Object.assign(new Duplex({ read() {} }), { setNoDelay() {} });
    const sizes = [];
    const receive = (bytes) => {
      sizes.push(bytes.length);
      connection.frameCount += framesPerChunk;
      nowMs += 30;
    };
    const connection = { receive, fellBehind: vi.fn(), frameCount: 0, flush: () => [], readDelayMs: 0 };
    new SocketDriver(socket, connection, { now: () => nowMs }).start(undefined);
    return { socket, sizes, connection };
  };
  const [busy, light] = [open(100), open(3)];
  await iteration();
  for (const size of [2000, 10, 20, 30]) busy.socket.push(Buffer.alloc(size));
  light.socket.push(Buffer.alloc(7));
  expect([busy.sizes, light.sizes]).toEqual([[2000], []]);
  await expect.poll(() => [busy.sizes, light.sizes]).toEqual([[2000, 60], [7]]);
  expect(busy.connection.fellBehind).toHaveBeenCalled();
  expect(light.connection.fellBehind).not.toHaveBeenCalled();
  busy.socket.push(Buffer.alloc(5));
  await expect.poll(() => busy.sizes).toEqual([2000, 60, 5]);
});

test("a backlog of small frames is read in parts, with an iteration after each share, and nothing is lost", async () => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const frameBytes = 40;
  const received = [];
  const receive = (bytes) => {
    received.push(Buffer.from(bytes));
    connection.frameCount += bytes.length / frameBytes;
    nowMs += bytes.length / frameBytes / 20;
  };
  let bytesAtEnd;
  const lost = () => {
    bytesAtEnd ??= Buffer.concat(received).length;
  };
  const connection = { receive, lost, fellBehind() {}, frameCount: 0, flush: () => [], readDelayMs: 0 };
  const socket = Object.assign(new Duplex({ read() {} }), { setNoDelay() {} });
  new SocketDriver(socket, connection, { now: () => nowMs }).start(undefined);
  await iteration();
  const sent = Array.from({ length: 200 }, (_, at) => Buffer.alloc(2000, at));
  for (const chunk of [...sent, null]) socket.push(chunk);

  const iterationsMs = [];
  while (bytesAtEnd === undefined && iterationsMs.length < 1000) {
    const beganMs = nowMs;
    await iteration();
    iterationsMs.push(nowMs - beganMs);
  }
  expect(Buffer.concat(received).equals(Buffer.concat(sent))).toBe(true);
  expect(bytesAtEnd).toBe(400_000);
  expect(Math.max(...iterationsMs)).toBeLessThan(45);
});
