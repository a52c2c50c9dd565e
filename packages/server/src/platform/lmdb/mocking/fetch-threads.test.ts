import { EventEmitter } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { startWorker } from "../../start-worker.js";
import { FetchThreads } from "../fetch-threads.js";

vi.mock("../../start-worker.js");
vi.mock("@etcd-ts/grpc", () => ({
  setTimeout: (callback, ms) => setTimeout(callback, ms),
  clearTimeout: (timer) => clearTimeout(timer),
}));

test("a fetch thread ends only when it is idle, and the next fetch starts another", async () => {
  vi.useFakeTimers();
  onTestFinished(() => vi.useRealTimers());
  const worker = Object.assign(new EventEmitter(), { postMessage: vi.fn(), terminate: vi.fn() });
  vi.mocked(startWorker).mockReturnValue(worker);
  const threads = new FetchThreads({ path: "data.mdb", table: "blocks" });
  const fetching = threads.fetch([]);
  vi.advanceTimersByTime(30_000);
  worker.emit("message");
  await fetching;
  expect(worker.terminate).not.toHaveBeenCalled();
  vi.advanceTimersByTime(30_000);
  expect(worker.terminate).toHaveBeenCalledOnce();
  await Promise.all([threads.fetch([]), threads.close()]);
  expect(startWorker).toHaveBeenCalledTimes(2);
});
