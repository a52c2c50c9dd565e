import { MemoryStorage } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { LogKeeper, walBytesLimit } from "./log-keeper.js";

const confState = { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };

function setUp(options = {}) {
  const calls: string[] = [];
  const log = new MemoryStorage();
  const clock = new FakeClock();
  const histogram = { observe: () => {} };
  const wal = {
    saveSnapshot: async ({ index }) => void calls.push(`record ${index}`),
    releaseTo: async (index) => void calls.push(`release ${index}`),
    purge: async () => calls.push("purge") && 0,
  };
  const keeper = new LogKeeper(
    {
      ...{ clock, log, wal, logger: { log: () => {} }, beforeCut: () => {}, failed: (error) => calls.push(`${error}`) },
      ...{ snapshotCount: 10_000, catchupEntries: 5000, maxWals: 5, walBytesMax: 1e9, memoryBytesMax: 256e6 },
      counts: { snapFsyncSeconds: histogram, snapMarshallingSeconds: histogram, snapSaveSeconds: histogram },
      ...{ readsWal: true, followerIndexes: () => [], replicatedIndex: () => 0, catchUpBytesMax: () => 0 },
      commitBackend: async () => {},
      ...options,
    },
    0,
  );
  const apply = async (count: number, bytes: number) => {
    for (let i = 0; i < count; i++) {
      const index = log.lastIndex() + 1;
      log.append([{ index, term: 1, type: 0, data: { length: bytes } }]);
      keeper.applied(index, 1, confState, bytes);
      await settle();
    }
  };
  return { keeper, calls, apply, log, clock, wal };
}

test("large entries cut the WAL long before their count would", async () => {
  const { calls, apply } = setUp();
  await apply(70, 1e6);
  expect(calls).toEqual(["record 32", "release 32", "purge", "record 64", "release 64", "purge"]);
});

test("nothing is recorded or released before the database holds it", async () => {
  let commit = () => {};
  const { calls, apply } = setUp({ commitBackend: () => new Promise<void>((resolve) => (commit = resolve)) });
  await apply(100, 1e6);
  expect(calls).toEqual([]);
  commit();
  await settle();
  expect(calls).toEqual(["record 32", "release 32", "purge"]);
});

test("while a snapshot travels, memory is cut by bytes only, and not at all if the WAL cannot be read", async () => {
  for (const readsWal of [true, false]) {
    const { keeper, apply, log } = setUp({ readsWal, catchupEntries: 10, memoryBytesMax: 400e6 });
    keeper.hold();
    await apply(300, 1e6);
    expect(log.firstIndex()).toBe(1);
    await apply(300, 1e6);
    expect(log.firstIndex()).toBe(readsWal ? 201 : 1);
  }
});

test("purging goes on after it has failed once", async () => {
  const { keeper, calls, clock, wal } = setUp();
  const { purge } = wal;
  wal.purge = () => Promise.reject(new Error("EIO"));
  keeper.start();
  await settle();
  wal.purge = purge;
  await clock.advance(30_000);
  expect(calls).toEqual(["purge"]);
});

test("the default limit is 1 GB, and takes nothing from a --max-wals that keeps more", () => {
  expect(walBytesLimit({ maxWals: 5 })).toBe(1e9);
  expect(walBytesLimit({ maxWals: 0, maxWalBytes: 0 })).toBe(Number.POSITIVE_INFINITY);
  expect(walBytesLimit({ maxWals: 50 })).toBeGreaterThan(52 * 64e6);
  expect(walBytesLimit({ maxWals: 0, maxWalBytes: 5e8 })).toBe(5e8);
});

test("a new segment gets a snapshot record early, once", async () => {
  const { calls, apply, wal } = setUp();
  await apply(10, 1e6);
  Object.assign(wal, { newestSegmentIndex: 12 });
  await apply(20, 1e6);
  expect(calls).toEqual(["record 12", "release 12", "purge"]);
});

test.each([
  { replicated: 99, first: 97 },
  { replicated: 80, first: 81 },
  { replicated: 0, first: 51 },
])("memory holds few entries, and up to its limit those that a member lacks: %o", async ({ replicated, first }) => {
  const { apply, log } = setUp({ replicatedIndex: () => replicated, memoryBytesMax: 50e6 });
  await apply(100, 1e6);
  expect(log.firstIndex()).toBe(first);
});

test("a snapshot record that cannot be written stops the member, and releases nothing", async () => {
  const { calls, apply, wal } = setUp();
  wal.saveSnapshot = () => Promise.reject(new Error("EIO"));
  await apply(70, 1e6);
  expect(calls).toEqual(["Error: EIO"]);
});

test("a failure to release the segments before a received snapshot stops the member", async () => {
  const { keeper, calls, wal } = setUp();
  wal.releaseTo = () => Promise.reject(new Error("EIO"));
  keeper.installed(9);
  await settle();
  expect(calls).toEqual(["Error: EIO"]);
});

test("the WAL may exceed its usual limit during a snapshot and while that follower advances, but not once it is down", async () => {
  let follower = 0;
  let limit = 0;
  const options = { catchupEntries: 10, followerIndexes: () => [follower], catchUpWalBytesMax: () => 8e9 };
  const { keeper, apply, clock, wal, log } = setUp(options);
  wal.purge = async (_, { bytesMax }) => {
    limit = bytesMax;
    return 0;
  };
  const limitAfter = async (minutes, eachMinute = () => {}) => {
    for (let i = 0; i < minutes; i++) {
      eachMinute();
      await clock.advance(60_000);
      await settle();
    }
    return limit;
  };
  await apply(70, 1e6);
  expect(await limitAfter(5)).toBe(1e9);
  const release = keeper.hold();
  expect(await limitAfter(5)).toBe(8e9);
  release();
  expect(await limitAfter(5, () => follower++)).toBe(8e9);
  expect(await limitAfter(5)).toBe(1e9);
  follower = log.lastIndex();
  expect(await limitAfter(1)).toBe(1e9);
});
