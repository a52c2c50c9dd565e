/** A compaction deletes no rows that a watcher needs which was current a moment ago. The request timeout is 7 s here. */

import { crc32c } from "@etcd-ts/api";
import { decodeWatchResponse } from "@etcd-ts/api/etcdserverpb";
import { Budget, Lessor, MemoryBackend, Mvcc, ResponseHeaders, runToEnd, WatchHub } from "@etcd-ts/store";
import { expect, test, vi } from "vitest";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { BackgroundWork } from "./background-work.js";

const keys = Array.from({ length: 1001 }, (_, i) => `/jobs/${i}`);
const headers = new ResponseHeaders({ clusterId: 1n, memberId: 1n, raftTerm: () => 1 });

/** The keys exist at revision 2. Watchers catch up only in `read`. */
function setUp(parts = {}) {
  const clock = new FakeClock();
  const backend = new MemoryBackend();
  const lessor = new Lessor(backend, { ttlSecondsMin: 2 });
  const mvcc = new Mvcc({ backend, leases: lessor, crc32c, hashesCompaction: () => false });
  const hub = new WatchHub(mvcc, { streamLimits: { eventsMax: 1, bytesMax: 1 << 20 } });
  hub.follow(mvcc);
  const work = new BackgroundWork({
    ...{ clock, lessor, mvcc, machine: mvcc, watchHub: hub, logger: { log() {} }, quarantine: {} },
    ...{ heartbeatMs: 100, electionTicks: 10, compactionBatchLimit: 10_000, compactionSleepMs: 10 },
    metrics: new MemberMetrics({ extensive: false }),
    deletionsAllowed: () => Number.POSITIVE_INFINITY,
    ...{ mustKeepUp: () => true, resetCompactionLag() {}, dataBytes: () => 0, hasRoomFor: () => true },
    ...parts,
  });
  const write = (names, isDelete = false) => {
    const txn = mvcc.begin();
    for (const key of names) isDelete ? txn.deleteKey(key) : txn.put(key, Uint8Array.of(1), 0n);
    mvcc.publish(txn);
  };
  const compact = () => {
    mvcc.compact(mvcc.currentRevision());
    work.compact();
  };
  const watch = (startRevision = 0) => {
    const stream = hub.openStream({ nowMs: 0, progressIntervalMs: 1e9, fragmentBytes: 1 << 30, onReadable() {} });
    hub.watch(stream, { id: 1n, kind: "range", key: "/jobs/", end: "/jobs0", startRevision, prevKv: true });
    const read = () => {
      const seen = { events: 0, previous: 0, compacted: 0 };
      for (;;) {
        while (hub.syncStep());
        const response = stream.next(headers);
        if (response === undefined) return seen;
        const bytes = new Uint8Array(response.sizeBytes);
        response.write(bytes, 0);
        const { events, compactRevision } = decodeWatchResponse(bytes);
        seen.events += events.length;
        seen.previous += events.filter(({ prevKv }) => prevKv !== undefined).length;
        seen.compacted = compactRevision;
      }
    };
    return { read, close: () => hub.closeStream(stream) };
  };
  write(keys);
  return { clock, backend, mvcc, hub, work, write, compact, watch };
}

/** A watcher falls behind the deletion at revision 3. Revision 4 is compacted. */
function setUpCompacted(parts = {}) {
  const made = setUp(parts);
  const watcher = made.watch();
  made.write(keys, true);
  made.write(["/other"]);
  made.compact();
  return { ...made, watcher };
}

const all = { events: 1001, previous: 1001, compacted: 0 };
const cancelled = { events: 0, previous: 0, compacted: 4 };

test("a current watcher gets a large revision, while reads and new watchers find it compacted", async () => {
  const { clock, mvcc, watch, watcher } = setUpCompacted();
  await clock.advance(6900);
  expect(mvcc.counts.compactedRows).toBe(0);
  expect(mvcc.get("/jobs/1", 2)).toMatchObject({ reason: "compacted" });
  expect([watch(3).read(), watcher.read()]).toEqual([cancelled, all]);
  await clock.advance(50);
  expect(mvcc.counts).toMatchObject({ compactions: 1, compactedRows: 2002 });
});

test("it gets the previous values also if that very revision is compacted, and through a second compaction", async () => {
  const { clock, write, compact, watch } = setUp();
  const watcher = watch();
  write(keys, true);
  compact();
  await clock.advance(100);
  write(["/other"]);
  compact();
  await clock.advance(100);
  expect(watcher.read()).toEqual(all);
});

test("a watcher whose stream was full gets the small revisions that follow", async () => {
  const { clock, write, compact, watch } = setUp();
  const watcher = watch();
  for (let i = 0; i < 9; i++) write(["/jobs/1"]);
  compact();
  await clock.advance(100);
  expect(watcher.read()).toEqual({ events: 9, previous: 9, compacted: 0 });
});

test("a stuck watcher delays a physical compaction for less than etcdctl's timeout", async () => {
  const { clock, mvcc, work } = setUpCompacted();
  work.compact(true);
  await clock.advance(2400);
  expect(mvcc.counts.compactedRows).toBe(0);
  await clock.advance(200);
  expect(mvcc.counts.compactions).toBe(1);
});

test("the wait ends a request timeout after the watcher fell behind, and the watcher is cancelled", async () => {
  const { clock, mvcc, write, compact, watch } = setUp();
  const watcher = watch();
  write(keys, true);
  await clock.advance(6900);
  write(["/other"]);
  compact();
  await clock.advance(150);
  expect([mvcc.counts.compactions, watcher.read()]).toEqual([1, cancelled]);
});

test("neither a closed watcher nor one that began in the past delays a compaction", async () => {
  const { clock, mvcc, write, compact, watch } = setUp();
  const [closed, late] = [watch(), watch(2)];
  write(keys, true);
  write(["/other"]);
  closed.close();
  compact();
  await clock.advance(50);
  expect([mvcc.counts.compactions, late.read()]).toEqual([1, cancelled]);
});

test("the wait ends when the writers have used half of the room, and no event is delivered from deleted rows", async () => {
  const space = { usedBytes: 900 };
  const hasRoomFor = (bytes) => space.usedBytes + bytes <= 1000;
  const { clock, mvcc, watcher } = setUpCompacted({ dataBytes: () => space.usedBytes, hasRoomFor });
  await clock.advance(50);
  space.usedBytes = 950;
  await clock.advance(50);
  expect(mvcc.counts.compactions).toBe(0);
  space.usedBytes++;
  await clock.advance(50);
  expect([mvcc.counts.compactions, watcher.read()]).toEqual([1, cancelled]);
});

test("a defragmentation waits for the rows to be deleted", async () => {
  const { clock, work, watcher } = setUpCompacted();
  await clock.advance(50);
  const finished = vi.fn();
  void work.finishDelayedCompactions().then(finished);
  await clock.advance(50);
  expect([finished.mock.calls.length, watcher.read()]).toEqual([0, all]);
  await clock.advance(50);
  expect(finished).toHaveBeenCalledOnce();
});

test("a database that replaces this one may lack some rows of its unfinished compaction, so the watcher is cancelled", () => {
  const { backend, mvcc, hub, watcher } = setUpCompacted();
  mvcc.compactionStep(10);
  runToEnd(mvcc.replaceTask(backend, new Budget(Number.POSITIVE_INFINITY)));
  hub.restored();
  expect([mvcc.compactionPending, watcher.read()]).toEqual([true, cancelled]);
});

test.each([
  ["a key", ["/other", "/last"]],
  ["no key", ["/other"]],
])("with %s left, the hash is the same before and after the deletion", async (_name, names) => {
  const { clock, mvcc, write, compact, watch } = setUp();
  watch();
  write(names);
  write(keys, true);
  write(["/other"], true);
  compact();
  const hash = () => mvcc.startHash(0).step(Number.POSITIVE_INFINITY);
  await clock.advance(50);
  const before = hash();
  expect([mvcc.compactionPending, before]).toMatchObject([true, { compactRevision: 5 }]);
  await clock.advance(7000);
  expect([mvcc.compactionPending, hash()]).toEqual([false, before]);
});
