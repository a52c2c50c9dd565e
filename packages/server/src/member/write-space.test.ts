import { expect, test, vi } from "vitest";
import { WriteQueue } from "../scheduler/write-queue.js";
import { WriteSpace } from "./write-space.js";

const megabyte = 1_000_000;

/** A member of three whose entries are applied and committed when the test says so. */
function member({ roomBytes = 2000 * megabyte, walBytesMax = 1000 * megabyte, isLeader = true } = {}) {
  const deferred: (() => void)[] = [];
  const clock = { now: () => 0, defer: (work) => void deferred.push(work) };
  const state = { roomBytes, isLeader, appliedIndex: 0, commit: () => {} };
  const log = { lastIndex: 0, stableIndex: Number.POSITIVE_INFINITY };
  const sizes: number[] = [];
  const whenDurableForWriters = () => new Promise<void>((resolve) => (state.commit = resolve));
  const backend = { bufferedBytes: 0, durableIndex: 0, whenDurableForWriters };
  const queue = new WriteQueue(clock, () => space.mustWait());
  const space = new WriteSpace({
    ...{ clock, queue, log, walBytesMax },
    backend: () => backend,
    exceedsQuota: (bytes) => bytes >= state.roomBytes,
    appliedIndex: () => state.appliedIndex,
    isLeader: () => state.isLeader,
    memberCount: () => 3,
    step: ({ entries }) => {
      log.lastIndex = sizes.push(entries[0]!.data!.length);
    },
  });
  space.tick();
  return {
    ...{ state, backend, queue, space, log },
    forward(count, length = megabyte) {
      for (let i = 0; i < count; i++) space.receive({ from: 2n, entries: [{ data: { length } }] } as never);
    },
    admitted: (count) => Array.from({ length: count }, () => queue.admit("a", megabyte, 0)).filter(Boolean).length,
    apply() {
      while (state.appliedIndex < log.lastIndex) backend.bufferedBytes += sizes[state.appliedIndex++]!;
      space.applied();
    },
    async appended() {
      await new Promise(setImmediate);
      for (const work of deferred.splice(0)) work();
      return sizes;
    },
  };
}

test.each([true, false])("far from the quota nothing waits (leader: %s)", async (isLeader) => {
  const { forward, admitted, appended } = member({ isLeader });
  forward(100);
  expect(admitted(16)).toBe(16);
  expect(await appended()).toHaveLength(100);
});

test("a leader counts its own writes and forwarded ones together", async () => {
  const { forward, admitted, appended } = member({ roomBytes: 8 * megabyte });
  expect(admitted(1)).toBe(1);
  forward(24);
  expect(await appended()).toHaveLength(3);
  expect(admitted(1)).toBe(0);
});

test("a follower keeps to its share", () => {
  expect(member({ roomBytes: 12 * megabyte, isLeader: false }).admitted(24)).toBe(2);
});

test("applied writes count until they are committed, and then one goes on even without room", async () => {
  const { forward, apply, appended, backend, state } = member({ roomBytes: 4 * megabyte });
  forward(24);
  apply();
  expect(await appended()).toHaveLength(2);
  Object.assign(backend, { bufferedBytes: 0, durableIndex: 2 });
  state.roomBytes = 0;
  state.commit();
  expect(await appended()).toHaveLength(3);
});

test("unapplied entries take half of a small WAL, and only a tiny proposal overtakes", async () => {
  const { forward, apply, appended } = member({ walBytesMax: 4 * megabyte });
  forward(3);
  forward(1, 40);
  apply();
  forward(1, 5000);
  expect(await appended()).toEqual([megabyte, megabyte, 40, megabyte, 5000]);
});

test("a deposed leader passes on what has waited, and forgets what it has appended", async () => {
  const { forward, admitted, appended, state, space, queue } = member({ roomBytes: 4 * megabyte });
  forward(5);
  state.isLeader = false;
  queue.tick(0, 7000);
  expect(await appended()).toHaveLength(5);
  space.tick();
  state.isLeader = true;
  expect(admitted(5)).toBe(2);
});

test("writes that wait for unapplied ones cause no commit of a nearly empty buffer", () => {
  const { admitted, backend, state } = member({ roomBytes: megabyte });
  const whenDurableForWriters = vi.spyOn(backend, "whenDurableForWriters");
  state.appliedIndex = 1;
  backend.bufferedBytes = 1000;
  expect(admitted(2)).toBe(1);
  expect(whenDurableForWriters).not.toHaveBeenCalled();
});

test("forwarded writes that have timed out are dropped, and later ones do not queue behind them", async () => {
  const { forward, appended, state, queue } = member({ roomBytes: 4 * megabyte });
  forward(5);
  queue.tick(7000, 7000);
  state.roomBytes = 2000 * megabyte;
  forward(1, 5000);
  forward(1, 40);
  expect(await appended()).toEqual([megabyte, megabyte, 5000, 40]);
});

test("a leader takes forwarded writes only as fast as its WAL stores them", async () => {
  const { forward, appended, log, state, space } = member();
  log.stableIndex = 0;
  forward(50);
  expect(await appended()).toHaveLength(9);
  [log.stableIndex, state.appliedIndex] = [4, 2];
  space.applied();
  expect(await appended()).toHaveLength(13);
  [log.stableIndex, state.appliedIndex] = [8, 8];
  space.applied();
  expect(await appended()).toHaveLength(17);
});
