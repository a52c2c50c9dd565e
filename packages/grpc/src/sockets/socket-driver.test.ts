import { PassThrough } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { SocketDriver } from "./socket-driver.js";

test.each([
  ["waits for the next iteration after a large chunk of many frames that took long", 65_536, 400, 3, [1, 2]],
  ["goes on after a large chunk that was quick", 65_536, 400, 0, [2, 2]],
  ["goes on after a large chunk of few frames", 65_536, 20, 3, [2, 2]],
  ["waits after a large chunk of few frames that took very long", 65_536, 20, 25, [1, 2]],
  ["goes on after a small chunk", 100, 400, 3, [2, 2]],
])("reading %s", async (_, chunkBytes, frames, chunkMs, expected) => {
  let chunks = 0;
  const socket = Object.assign(new PassThrough(), { setNoDelay() {} });
  const receive = () => {
    connection.frameCount = ++chunks * frames;
  };
  const connection = { receive, frameCount: 0, flush: () => [], readDelayMs: 0, congested: false, over: false };
  new SocketDriver(socket, connection, { now: () => chunks * chunkMs }).start(undefined);
  socket.push(Buffer.alloc(chunkBytes));
  socket.push(Buffer.alloc(chunkBytes));
  await new Promise((resolve) => process.nextTick(resolve));
  const inFirstIteration = chunks;
  await setImmediate();
  expect([inFirstIteration, chunks]).toEqual(expected);
});
