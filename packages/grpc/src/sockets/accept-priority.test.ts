import { connect } from "node:net";
import { performance } from "node:perf_hooks";
import { PassThrough } from "node:stream";
import { setImmediate as iteration } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { AcceptPriority } from "./accept-priority.js";
import { BoundPort } from "./bound-port.js";
import { loopBudget } from "./loop-budget.js";
import { SocketDriver } from "./socket-driver.js";

const connections = 100;

/**
 * One client sends request after request, while 100 others wait to be accepted.
 * Returns how many requests were served until the last was accepted.
 */
async function requestsDuringBurst({ iterationMs, readMs }) {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const port = await BoundPort.bind({ host: "127.0.0.1", port: 0 });
  const socket = Object.assign(new PassThrough(), { setNoDelay() {} });
  onTestFinished(async () => {
    clock.mockRestore();
    await port.close();
  });

  const received = [];
  const servedAtAccept = [];
  const receive = (bytes) => {
    received.push(...bytes);
    nowMs += readMs;
    if (received.length < 200) setImmediate(() => socket.push(Buffer.of(received.length)));
  };
  const connection = { receive, frameCount: 0, flush: () => [], readDelayMs: 0, congested: false, over: false };
  new SocketDriver(socket, connection, { now: () => nowMs }).start(undefined);
  port.serve((accepted) => {
    nowMs += iterationMs;
    if (servedAtAccept.push(received.length) === 1) socket.push(Buffer.of(0));
    accepted.destroy();
  });
  for (let made = 0; made < connections; made++) connect(port.address.port, "127.0.0.1").resume();

  await expect.poll(() => servedAtAccept.length + received.length, { timeout: 30_000 }).toBe(connections + 200);
  expect(received).toEqual(Array.from({ length: 200 }, (_, at) => at));
  return servedAtAccept.at(-1);
}

test.each([
  { iterationMs: 1, readMs: 0.1, least: 90, most: 100 },
  { iterationMs: 1, readMs: 4, least: 10, most: 20 },
  { iterationMs: 125, readMs: 4, least: 20, most: 50 },
])(
  "connections and reads of $readMs ms take turns in iterations of $iterationMs ms, and no input is lost",
  async (each) => {
    const served = await requestsDuringBurst(each);
    expect(served).toBeGreaterThanOrEqual(each.least);
    expect(served).toBeLessThanOrEqual(each.most);
  },
);

test("handshakes pause reading only for as long as it has taken", async () => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const priority = new AcceptPriority();
  let reads = 0;
  for (let handshakes = 0; handshakes < 60; handshakes++) {
    priority.beganHandshake();
    nowMs += 2;
    if (!priority.isPausing) {
      priority.readMs += 4;
      nowMs += 4;
      reads++;
    }
    await iteration();
  }
  expect(reads).toBeGreaterThanOrEqual(15);
  expect(reads).toBeLessThanOrEqual(25);
});

test("accepts get as much time as the turns of other work take, however long those are", async () => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const priority = new AcceptPriority();
  const spentMs = { accepts: 0, turns: 0 };
  for (let accepts = 0; accepts < 1000; accepts++) {
    priority.accepted();
    if (!priority.isPausing) priority.readMs += 4;
    const turnMs = loopBudget.isAccepting ? 0 : 40;
    spentMs.accepts += 1;
    spentMs.turns += turnMs;
    nowMs += 1 + turnMs;
    await iteration();
  }
  await iteration();
  expect(spentMs.turns / spentMs.accepts).toBeGreaterThan(0.5);
  expect(spentMs.turns / spentMs.accepts).toBeLessThan(2);
});

test("a flood of connections leaves turns to reading and to apply, and takes none once it has ended", async () => {
  const clock = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  const priority = new AcceptPriority();
  const turns = { reading: 0, apply: 0 };
  for (let accepts = 0; accepts < 400; accepts++) {
    priority.accepted();
    if (!priority.isPausing) {
      priority.readMs += 4;
      turns.reading++;
    }
    if (loopBudget.turnMs("apply") > 0) turns.apply++;
    clock.mockReturnValue(accepts / 10);
    await iteration();
  }
  expect(turns.reading).toBe(4);
  expect(turns.apply).toBeGreaterThanOrEqual(50);
  expect(turns.apply).toBeLessThan(60);
  await iteration();
  expect(loopBudget.turnMs("apply")).toBeGreaterThan(0);
});
