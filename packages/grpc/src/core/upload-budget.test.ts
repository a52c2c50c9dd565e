import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { data, headers, message, requestPairs } from "../testing/frames.js";
import { MemoryServer } from "../testing/memory-server.js";
import { FrameType } from "./protocol.js";
import { UploadBudget } from "./upload-budget.js";

const mebibyte = 1 << 20;
let budget: UploadBudget;

beforeEach(() => {
  vi.useFakeTimers();
  budget = new UploadBudget(
    { now: Date.now, setTimer: (ms, run) => setTimeout(run, ms), defer: (run) => setTimeout(run, 0) },
    8 * mebibyte,
  );
});
afterEach(() => void vi.useRealTimers());

/** Sends a message of 1 MiB on a connection of its own, a frame at a time and within the stream's window. */
function upload({ stallsAt = Number.POSITIVE_INFINITY, frameMs = 1 } = {}) {
  const state = { outcome: "open" };
  const handle = () => {
    state.outcome = "served";
  };
  let allowed = 65_536;
  const server = MemoryServer.started({
    services: new Map([["/test.Upload/Put", { kind: "request", handle }]]),
    limits: { streamWindowBytes: allowed },
    partialMessages: budget,
  }).receive(headers(1, requestPairs("/test.Upload/Put")));
  const bytes = message(new Uint8Array(mebibyte));
  let sent = 0;
  const timer = setInterval(() => {
    for (const { type, streamId, payload } of server.frames()) {
      if (type === FrameType.windowUpdate && streamId === 1) allowed += Buffer.from(payload).readUInt32BE();
    }
    if (server.limitsReached.includes("partial-messages")) state.outcome = "refused";
    if (state.outcome !== "open") return clearInterval(timer);
    const part = bytes.subarray(sent, Math.min(sent + 16_384, allowed, stallsAt));
    sent += part.length;
    if (part.length > 0) server.receive(data(1, part));
  }, frameMs);
  return state;
}

test("a burst of three times the limit waits and is served", () => {
  const uploads = Array.from({ length: 24 }, () => upload());
  vi.advanceTimersByTime(2000);
  expect(new Set(uploads.map(({ outcome }) => outcome))).toEqual(new Set(["served"]));
});

test("stalled uploads stay within the limit, and give way to one that arrives", () => {
  const stalled = Array.from({ length: 12 }, () => upload({ stallsAt: mebibyte, frameMs: 5 }));
  const openCount = () => stalled.filter(({ outcome }) => outcome === "open").length;
  vi.advanceTimersByTime(1500);
  expect(openCount()).toBe(8);
  const honest = upload();
  vi.advanceTimersByTime(400);
  expect([honest.outcome, openCount()]).toEqual(["served", 7]);
});

test("a request that has arrived keeps its room, and a small one needs none", () => {
  const uploader = () => ({ setWaiting: vi.fn(), refuse: vi.fn() });
  const [arrived, small, large] = [uploader(), uploader(), uploader()] as const;
  budget.hold(arrived, 20 * mebibyte);
  budget.markArrived(arrived);
  vi.advanceTimersByTime(10_000);
  budget.hold(small, 32_768);
  budget.hold(large, 32_769);
  expect([arrived, small, large].map(({ refuse }) => refuse.mock.calls.length)).toEqual([0, 0, 1]);
});

test("each byte of a large request is reported once", () => {
  const parts: number[] = [];
  budget = new UploadBudget({ now: Date.now, setTimer() {}, defer() {} }, mebibyte, (bytes) => parts.push(bytes));
  const uploader = { setWaiting: undefined, refuse() {} };
  for (const bytes of [1000, 50_000, 50_000, 70_000, 40_000, 0]) budget.hold(uploader, bytes);
  expect(parts).toEqual([50_000, 20_000, 40_000]);
});
