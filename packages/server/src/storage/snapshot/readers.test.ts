import { expect, test } from "vitest";
import { FakeClock, settle } from "../../peers/testing/fake-clock.js";
import { graceMs, Pin } from "./pin.js";
import { Readers } from "./readers.js";

const mebibyte = 1 << 20;

function setUp(space = { fileBytes: 0, unusedBytes: 0, freeBytes: 2 ** 40 }) {
  const clock = new FakeClock();
  const reached = [];
  const readers = new Readers({
    clock,
    limits: { reached: (limit) => reached.push(limit) },
    fileSpace: () => ({ ...space }),
  });
  /** A receiver that takes a piece of 64 KiB every `pieceMs`, without end. */
  const start = (pieceMs, consumer = "client") => {
    const state = { now: "waiting" };
    async function* pieces() {
      for (;;) yield new Uint8Array(64 << 10);
    }
    const receive = async (reader) => {
      for await (const _piece of reader.measured(pieces())) {
        await new Promise((resolve) => clock.setTimer(pieceMs, resolve));
        if (reader.signal.aborted) return;
      }
    };
    const read = (reader) => {
      state.now = "running";
      return Promise.race([
        receive(reader),
        new Promise((resolve) => reader.signal.addEventListener("abort", resolve)),
      ]);
    };
    readers.run(consumer, read).then(
      () => (state.now = "ended"),
      () => (state.now = "refused"),
    );
    return state;
  };
  /** No page is used again while somebody reads. */
  const commit = async (bytes, reusable) => {
    readers.beforeCommit(bytes);
    await settle();
    const grown = reusable(bytes) ? 0 : bytes;
    space.fileBytes += grown;
    space.unusedBytes += grown;
    space.freeBytes -= grown;
  };
  return { clock, reached, start, commit };
}

test("slow receivers are left alone until somebody waits, and then only the slowest gives way", async () => {
  const { clock, reached, start } = setUp();
  const all = [50, 1e9, 1000, 50].map((pieceMs) => start(pieceMs));
  await clock.advance(20_000);
  all.push(start(50, "member"));
  await clock.advance(2000);
  expect(reached).toEqual([]);
  all.push(start(50));
  await clock.advance(3000);
  expect(all.map(({ now }) => now)).toEqual(["running", "ended", "running", "running", "running", "running"]);
  expect(reached).toEqual(["slow-snapshots"]);
});

test("fast receivers keep their places, and one too many is refused", async () => {
  const { clock, reached, start } = setUp();
  const all = Array.from({ length: 21 }, () => start(60));
  await clock.advance(10_000);
  expect(all.map(({ now }) => now)).toEqual([...Array(4).fill("running"), ...Array(16).fill("waiting"), "refused"]);
  expect(reached).toEqual(["snapshot-queue"]);
});

test.each([
  { room: 1000, left: 500 },
  { room: 24, left: 16 },
])("stalled readers, one after the other, leave $left of $room MiB", async ({ room, left }) => {
  const space = { fileBytes: 10 * mebibyte, unusedBytes: 0, freeBytes: room * mebibyte };
  const { reached, start, commit } = setUp(space);
  for (let round = 0; round < 5; round++) {
    const reader = start(1e9, round % 2 === 0 ? "client" : "member");
    let reusableBytes = space.unusedBytes;
    const reusable = (bytes) => {
      reusableBytes -= bytes;
      return reusableBytes >= 0 || reader.now !== "running";
    };
    for (let i = 0; i < room && reader.now === "running"; i++) await commit(2 * mebibyte, reusable);
    expect(space.freeBytes).toBe(left * mebibyte);
  }
  expect(reached).toEqual(Array(5).fill("snapshot-space"));
});

test("a snapshot can be taken from a nearly full disk while little is written", async () => {
  const { start, commit } = setUp({ fileBytes: 50 * mebibyte, unusedBytes: 20 * mebibyte, freeBytes: 5 * mebibyte });
  const reader = start(50);
  for (let i = 0; i < 100; i++) await commit(1000, () => true);
  expect(reader.now).toBe("running");
});

test("a read has no deadline while it makes progress", async () => {
  const clock = new FakeClock();
  let isReleased = false;
  const pin = new Pin(clock, { release: () => (isReleased = true) }, new AbortController().signal);
  for (let i = 0; i < 10; i++) {
    await clock.advance(graceMs - 1000);
    pin.check();
  }
  await clock.advance(graceMs);
  expect(isReleased).toBe(true);
});
