import { PassThrough } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { SocketDriver } from "./socket-driver.js";

test.each([
  ["large chunks of many frames that take long", 1, 65_536, 400, 3],
  ["large chunks that are quick", 32, 65_536, 400, 0],
  ["large chunks of few frames, for 20 ms", 20, 65_536, 20, 1],
  ["large chunks of few frames on a slow machine, for a mebibyte", 16, 65_536, 20, 5],
  ["large chunks of some frames on a slow machine, for 512 frames", 6, 65_536, 100, 10],
  ["large chunks that take very long, for 150 ms", 3, 65_536, 20, 50],
  ["small chunks", 32, 100, 400, 3],
])("an iteration reads %s: %i of 32", async (_, expected, chunkBytes, frames, chunkMs) => {
  let chunks = 0;
  const socket = Object.assign(new PassThrough(), { setNoDelay() {} });
  const receive = () => {
    connection.frameCount = ++chunks * frames;
  };
  const connection = { receive, frameCount: 0, flush: () => [], readDelayMs: 0, congested: false, over: false };
  new SocketDriver(socket, connection, { now: () => chunks * chunkMs }).start(undefined);
  for (let i = 0; i < 32; i++) socket.push(Buffer.alloc(chunkBytes));
  await new Promise((resolve) => process.nextTick(resolve));
  const inFirstIteration = chunks;
  await setImmediate();
  expect([inFirstIteration, chunks]).toEqual([expected, Math.min(32, 2 * expected)]);
});
