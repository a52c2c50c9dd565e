import { PassThrough } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { SocketDriver } from "./socket-driver.js";

test.each([
  ["waits for the next iteration after a large chunk that took long", 65_536, 5, [1, 2]],
  ["goes on after a large chunk that was quick", 65_536, 0, [2, 2]],
  ["goes on after a small chunk", 100, 5, [2, 2]],
])("reading %s", async (_, chunkBytes, chunkMs, expected) => {
  let chunks = 0;
  const socket = Object.assign(new PassThrough(), { setNoDelay() {} });
  const connection = { receive: () => chunks++, flush: () => [], readDelayMs: 0, congested: false, over: false };
  new SocketDriver(socket, connection, { now: () => chunks * chunkMs }).start(undefined);
  socket.push(Buffer.alloc(chunkBytes));
  socket.push(Buffer.alloc(chunkBytes));
  await new Promise((resolve) => process.nextTick(resolve));
  const inFirstIteration = chunks;
  await setImmediate();
  expect([inFirstIteration, chunks]).toEqual(expected);
});
