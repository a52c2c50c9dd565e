import { crc32c } from "@etcd-ts/api";
import { Lessor, MemoryBackend, Mvcc, WatchHub } from "@etcd-ts/store";
import { expect, test, vi } from "vitest";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { BackgroundWork } from "./background-work.js";

/** Batches have 100 rows, and the pause is 10 ms. */
function setUp(parts = {}) {
  const clock = new FakeClock();
  const backend = new MemoryBackend();
  const lessor = new Lessor(backend, { ttlSecondsMin: 2 });
  const mvcc = new Mvcc({ backend, leases: lessor, crc32c, hashesCompaction: () => false });
  const work = new BackgroundWork({
    ...{ clock, lessor, mvcc },
    logger: { log: () => {} },
    watchHub: new WatchHub(mvcc),
    ...{ heartbeatMs: 100, electionTicks: 10 },
    machine: mvcc,
    metrics: new MemberMetrics({ extensive: false }),
    quarantine: { hasFailedChecksum: false },
    deletionsAllowed: () => Number.POSITIVE_INFINITY,
    mustKeepUp: () => false,
    resetCompactionLag: () => {},
    dataBytes: () => 0,
    hasRoomFor: () => true,
    diskFreeBytes: () => undefined,
    compactionBatchLimit: 100,
    compactionSleepMs: 10,
    ...parts,
  });
  /** Queues a compaction that deletes so many rows. */
  const compact = (rows) => {
    const key = `key${mvcc.currentRevision()}`;
    for (let i = 0; i <= rows; i++) {
      const txn = mvcc.begin();
      txn.put(key, Uint8Array.of(1), 0n);
      mvcc.publish(txn);
    }
    mvcc.compact(mvcc.currentRevision());
    work.compact();
  };
  return { backend, clock, mvcc, work, compact };
}

/** `blocked` counts the rows that were deleted without a fetch, which the commit would have to read from the disk. */
function makeCold(backend) {
  const disk = {
    blocked: 0,
    fetched: new Set(),
    pending: [],
    finish: () => disk.pending.splice(0).map((end) => end()),
  };
  const deleteRecord = backend.deleteRecord.bind(backend);
  Object.assign(backend, {
    isCold: () => true,
    fetchRecords: (main, _sub, _count, fetches) => {
      const end = fetches.begin();
      disk.pending.push(() => {
        disk.fetched.add(main);
        end();
      });
    },
    deleteRecord: (main, sub, tombstone) => {
      if (!disk.fetched.has(main)) disk.blocked++;
      deleteRecord(main, sub, tombstone);
    },
  });
  return disk;
}

test("a compaction of a cold file fetches each batch before it deletes it, also when the batches grow", async () => {
  let allowed = 30;
  const { backend, clock, mvcc, compact } = setUp({ deletionsAllowed: () => allowed });
  const disk = makeCold(backend);
  compact(450);
  await clock.advance(500);
  expect([disk.pending.length > 0, mvcc.counts.compactedRows]).toEqual([true, 0]);
  allowed = 100;
  for (let round = 0; round < 7; round++) {
    disk.finish();
    await clock.advance(20);
  }
  expect([mvcc.compactionPending, mvcc.counts.compactedRows, disk.blocked]).toEqual([false, 450, 0]);
});

test("a compaction of a range that was deleted at its revision fetches the rows", async () => {
  const { backend, clock, mvcc, compact } = setUp();
  const write = (change) => {
    const txn = mvcc.begin();
    change(txn);
    mvcc.publish(txn);
  };
  const keys = Array.from({ length: 350 }, (_, i) => `k${i}`);
  for (const key of keys) write((txn) => txn.put(key, Uint8Array.of(1), 0n));
  write((txn) => keys.map((key) => txn.deletePoint(key, { prevKv: false })));
  const disk = makeCold(backend);
  compact(-1);
  for (let round = 0; round < 7; round++) {
    await clock.advance(20);
    disk.finish();
  }
  expect([mvcc.compactionPending, mvcc.counts.compactedRows, disk.blocked]).toEqual([false, 350, 0]);
});

test("a compaction waits a second at most for the fetches of a batch, and then gives them up", async () => {
  const { backend, clock, mvcc, compact } = setUp();
  const readers = new Set();
  backend.isCold = () => true;
  backend.fetchRecords = (_main, _sub, _count, fetches) => readers.add(fetches.reader) && fetches.begin();
  compact(250);
  await clock.advance(1100);
  expect([mvcc.counts.compactedRows, [...readers].map((reader) => reader.hasEnded())]).toEqual([100, [true, false]]);
  await clock.advance(2100);
  expect(mvcc.compactionPending).toBe(false);
});

test("a compaction that must keep up with the writers does not wait for fetches", async () => {
  const { backend, clock, mvcc, compact } = setUp({ mustKeepUp: () => true });
  const disk = makeCold(backend);
  compact(450);
  await clock.advance(100);
  expect([mvcc.compactionPending, disk.pending.length]).toEqual([false, 0]);
});

test("queued compactions that are smaller than a batch end without pauses between them", async () => {
  const { clock, mvcc, compact } = setUp();
  for (let i = 0; i < 50; i++) compact(16);
  await clock.advance(10);
  expect(mvcc.counts).toMatchObject({ compactions: 50, compactedRows: 800 });
});

test("a large compaction pauses before each batch but the second", async () => {
  const { clock, mvcc, compact } = setUp();
  compact(450);
  const rows = [];
  for (let i = 0; i < 4; i++) {
    await clock.advance(10);
    rows.push(mvcc.counts.compactedRows);
  }
  expect(rows).toEqual([200, 300, 400, 450]);
  expect(mvcc.compactionPending).toBe(false);
});

test("a compaction that cannot go on is tried once after each pause", async () => {
  const { clock, mvcc, compact } = setUp();
  compact(16);
  const step = vi.spyOn(mvcc, "compactionStep").mockReturnValueOnce(true).mockReturnValueOnce(true);
  await clock.advance(20);
  expect(step).toHaveBeenCalledTimes(2);
  await clock.advance(10);
  expect(mvcc.counts.compactions).toBe(1);
});

test("a compaction takes the batches that fit on the disk, with shorter pauses", async () => {
  const { clock, mvcc, compact } = setUp({ deletionsAllowed: () => 20 });
  compact(450);
  await clock.advance(10);
  expect(mvcc.counts.compactedRows).toBe(40);
  await clock.advance(10);
  expect(mvcc.counts.compactedRows).toBe(140);
});

test("the backend is told when the last of the queued compactions has ended", async () => {
  const endedAfter = [];
  const { clock, mvcc, compact } = setUp({ resetCompactionLag: () => endedAfter.push(mvcc.counts.compactedRows) });
  compact(250);
  compact(150);
  await clock.advance(1000);
  expect(endedAfter).toEqual([400]);
});

test("a compaction that waits for room says so once a minute, and one that waits for a commit says nothing", async () => {
  const disk = { allowed: 0, freeBytes: 1 << 30 };
  const log = vi.fn();
  const ports = { deletionsAllowed: () => disk.allowed, diskFreeBytes: () => disk.freeBytes, logger: { log } };
  const { clock, mvcc, compact } = setUp(ports);
  compact(16);
  await clock.advance(100);
  expect(log).not.toHaveBeenCalled();
  disk.freeBytes = 4 << 20;
  await clock.advance(1000);
  expect(log.mock.calls).toEqual([["warn", expect.stringContaining("the compaction waits"), expect.anything()]]);
  expect(mvcc.counts.compactedRows).toBe(0);
  disk.allowed = 100;
  await clock.advance(10);
  expect(mvcc.counts.compactions).toBe(1);
});
