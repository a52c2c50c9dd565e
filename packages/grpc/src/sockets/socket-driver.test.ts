import { PassThrough } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { loopBudget } from "./loop-budget.js";
import { SocketDriver } from "./socket-driver.js";

/** Each connection gets 32 chunks at once. Returns how many chunks each iteration has read. */
async function readAll({ connections = 1, chunkBytes = 65_536, frames, chunkMs }) {
  let chunks = 0;
  // The budget is that of the process, so it must forget earlier work and see no further load.
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  loopBudget.configure({ heartbeatMs: 100, electionTimeoutMs: 1000 });
  loopBudget.measure();
  await setImmediate();
  for (let made = 0; made < connections; made++) {
    const socket = Object.assign(new PassThrough(), { setNoDelay() {} });
    const receive = () => {
      chunks++;
      connection.frameCount += frames;
    };
    const connection = { receive, frameCount: 0, flush: () => [], readDelayMs: 0, congested: false, over: false };
    new SocketDriver(socket, connection, { now: () => chunks * chunkMs }).start(undefined);
    for (let i = 0; i < 32; i++) socket.push(Buffer.alloc(chunkBytes));
  }
  await new Promise((resolve) => process.nextTick(resolve));
  const counts = [];
  for (let before = 0; before < 32 * connections; await setImmediate()) {
    counts.push(chunks - before);
    before = chunks;
  }
  return counts;
}

test.each([
  ["large chunks of many frames that take long", { frames: 400, chunkMs: 3 }, [1, 1]],
  ["large chunks that are quick", { frames: 400, chunkMs: 0 }, [32]],
  ["large chunks of few frames for 20 ms", { frames: 20, chunkMs: 1 }, [20, 12]],
  ["one chunk that takes longer", { frames: 20, chunkMs: 50 }, [1, 1]],
  ["five connections for 20 ms in all, but a chunk of each", { connections: 5, frames: 20, chunkMs: 5 }, [8, 8]],
  ["all small chunks", { chunkBytes: 100, frames: 400, chunkMs: 3 }, [32]],
])("an iteration reads %s", async (_, input, expected) => {
  expect((await readAll(input)).slice(0, 2)).toEqual(expected);
});
