import { PassThrough } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { loopBudget } from "./loop-budget.js";
import { SocketDriver } from "./socket-driver.js";

/** Each connection is sent 32 chunks as fast as it takes them. Returns how many chunks were read in each iteration that read. */
async function readAll({ connections = 1, chunkBytes = 65_536, frames, chunkMs }) {
  let chunks = 0;
  // The budget is that of the process, so it must forget earlier work and see no further load.
  vi.spyOn(performance, "now").mockImplementation(() => chunks * chunkMs);
  vi.spyOn(loopBudget, "runningShare").mockReturnValue(1);
  onTestFinished(() => void vi.restoreAllMocks());
  loopBudget.configure({ heartbeatMs: 100, electionTimeoutMs: 1000 });
  await setImmediate();
  for (let made = 0; made < connections; made++) {
    const socket = Object.assign(new PassThrough({ highWaterMark: 16_384 }), { setNoDelay() {} });
    const receive = ({ length }) => {
      chunks += length / chunkBytes;
      connection.frameCount += frames;
    };
    const connection = { receive, fellBehind() {}, frameCount: 0, flush: () => [], readDelayMs: 0, congested: false };
    new SocketDriver(socket, connection, { now: () => performance.now() }).start(undefined);
    for (let i = 0; i < 32; i++) socket.write(Buffer.alloc(chunkBytes));
  }
  await new Promise((resolve) => process.nextTick(resolve));
  const counts = [];
  for (let before = 0; before < 32 * connections && counts.length < 1000; await setImmediate()) {
    counts.push(chunks - before);
    before = chunks;
  }
  expect(chunks).toBe(32 * connections);
  return counts.filter((count) => count > 0);
}

test.each([
  ["one large chunk of many frames that takes long", { frames: 400, chunkMs: 3 }, 1],
  ["all large chunks that are quick", { frames: 400, chunkMs: 0 }, 32],
  ["large chunks of few frames for 20 ms", { frames: 20, chunkMs: 1 }, 20],
  ["one chunk that takes longer", { frames: 20, chunkMs: 50 }, 1],
  ["five connections for 20 ms in all", { connections: 5, frames: 20, chunkMs: 5 }, 4],
  ["all small chunks that are quick", { chunkBytes: 100, frames: 400, chunkMs: 0.1 }, 32],
])("an iteration reads %s", async (_, input, expected) => {
  const counts = await readAll(input);
  expect(counts[0]).toBe(expected);
  // A turn, which takes all that a socket holds, may precede the reading of an iteration.
  expect(Math.max(...counts)).toBeLessThanOrEqual(2 * (expected + 1));
});
