import { createRangeRequest, createTxnRequest } from "@etcd-ts/api/etcdserverpb";
import { expect, test } from "vitest";
import { Fetches } from "./fetches.js";
import { bytes, encodeEntry, StoreFixture } from "./testing/store-fixture.js";
import { startReadTxn } from "./txn/read-txn.js";
import { WatchHub } from "./watch/watch-hub.js";

const keyCount = 600;
const keyOf = (number) => `k${String(number).padStart(3, "0")}`;
const all = { key: bytes("k"), rangeEnd: bytes("l") };
const one = { key: bytes(keyOf(7)) };

/** A store whose rows are all on the disk. `blocked` counts the reads of rows that had not been fetched. */
function coldStore() {
  const store = new StoreFixture();
  store.apply({ leaseGrant: { id: 5n, ttl: 60 } });
  for (let number = 0; number < keyCount; number++) {
    store.put(keyOf((number * 7) % keyCount), `v${number}`, { lease: number < 10 ? 5n : 0n });
  }
  store.backend.commit();
  store.restart();
  const last = store.mvcc.currentRevision();
  const disk = { blocked: 0, fetched: new Set<number>(), pending: [] as (() => void)[], rounds: 0 };
  const getRecord = store.backend.getRecord.bind(store.backend);
  Object.assign(store.backend, {
    isCold: () => true,
    getRecord: (main, sub) => {
      if (main <= last && !disk.fetched.has(main)) disk.blocked++;
      return getRecord(main, sub);
    },
    fetchRecords: (main, _sub, _count, fetches) => {
      if (main > last || disk.fetched.has(main)) return;
      const end = fetches.begin();
      disk.pending.push(() => {
        disk.fetched.add(main);
        end();
      });
    },
  });
  const fetches = new Fetches({ flow: undefined });
  const finishFetches = () => {
    if (disk.pending.length > 0) disk.rounds++;
    for (const end of disk.pending.splice(0)) end();
  };
  const toEnd = (step) => {
    for (;;) {
      finishFetches();
      const result = step();
      if (result !== undefined) return result;
    }
  };
  const read = (sliced) => toEnd(() => sliced.step(1000, fetches));
  const entryOf = (request) => ({
    index: store.machine.applied.index + 1,
    term: 1,
    data: encodeEntry({ header: { id: 7n }, ...request }),
  });
  const apply = (request, betweenSteps = () => {}) => {
    const entry = entryOf(request);
    store.machine.fetchAhead(entry, fetches);
    finishFetches();
    return (
      store.machine.apply(entry, { shouldApply: true, wantsResult: () => true, nowMs: 0, fetches }, 1e6) ??
      toEnd(() => {
        betweenSteps();
        return store.machine.resume(1e6);
      })
    );
  };
  const hub = new WatchHub(store.mvcc);
  hub.follow(store.mvcc);
  hub.fetchWith(fetches);
  const watch = (more) => {
    const stream = hub.openStream({ nowMs: 0, progressIntervalMs: 1e9, fragmentBytes: 1e9 });
    hub.watch(stream, { id: 1n, key: "k", kind: "range", end: "l", startRevision: 0, prevKv: true, ...more });
  };
  return { store, disk, fetches, hub, read, apply, entryOf, watch, toEnd, finishFetches };
}

test.each([
  ["all keys", {}, keyCount],
  ["a page", { limit: 570 }, 570],
  ["a page that ends with a fetch", { limit: 512 }, 512],
  ["the last keys", { limit: 570, sortOrder: 2 }, 570],
  ["the newest keys", { limit: 3, sortOrder: 2, sortTarget: 3 }, 3],
  ["keys by value", { limit: 5, sortOrder: 1, sortTarget: 4 }, keyCount],
  ["keys only", { keysOnly: true }, 0],
])("a range of %s fetches the rows that it reads, many at a time", (_name, more, rows) => {
  const { store, disk, read } = coldStore();
  const request = createRangeRequest({ ...all, ...more });
  const result = structuredClone(read(store.mvcc.startRange(request)));
  expect([disk.blocked, disk.fetched.size, disk.rounds]).toEqual([0, rows, Math.ceil(rows / 512)]);
  expect(result).toEqual(store.mvcc.range(request));
});

test.each([
  ["all keys", {}, keyCount],
  ["a page", { limit: 70 }, 70],
  ["the last keys", { limit: 70, sortOrder: 2 }, 70],
  ["keys by value", { limit: 5, sortOrder: 1, sortTarget: 4 }, keyCount],
])("a range of %s begins to fetch when its first reads show that the file was evicted", (_name, more, rows) => {
  const { store, disk, read } = coldStore();
  store.backend.isCold = () => disk.blocked >= 2;
  const request = createRangeRequest({ ...all, ...more });
  const result = structuredClone(read(store.mvcc.startRange(request)));
  expect([disk.blocked, disk.fetched.size]).toEqual([2, rows - 2]);
  expect(result).toEqual(store.mvcc.range(request));
});

test("a range is whole if the file changes between warm and cold all the time", () => {
  const { store, read } = coldStore();
  let looks = 0;
  store.backend.isCold = () => looks++ % 7 > 4;
  for (const limit of [0, 1, 5, 69, 70, 513, 599]) {
    const request = createRangeRequest({ ...all, limit });
    expect(structuredClone(read(store.mvcc.startRange(request)))).toEqual(store.mvcc.range(request));
  }
});

const get = { request: { kind: "requestRange", value: one } };
const compareValue = { key: bytes(keyOf(9)), target: 3, targetUnion: { kind: "value", value: bytes("other") } };

test("a transaction that only reads fetches its keys", () => {
  const { store, disk, read } = coldStore();
  const result = read(startReadTxn(store.mvcc, createTxnRequest({ compare: [compareValue], failure: [get] })));
  expect([result.responses[0].kvCount, disk.blocked, disk.fetched.size]).toEqual([1, 0, 2]);
});

test.each([
  ["a plain put", { put: one }, false, 0],
  ["a put with prev_kv", { put: { ...one, prevKv: true } }, false, 1],
  ["a put that keeps the value", { put: { ...one, ignoreValue: true } }, false, 1],
  ["a comparison and a get", { txn: { compare: [compareValue], failure: [get] } }, false, 2],
  ["a nested get", { txn: { success: [{ request: { kind: "requestTxn", value: { success: [get] } } }] } }, false, 1],
  ["a deletion of all keys with prev_kv", { deleteRange: { ...all, prevKv: true } }, false, keyCount],
  ["a watched put", { put: one }, true, 1],
  ["a watched deletion of all keys", { deleteRange: all }, true, keyCount],
  ["a watched revocation", { leaseRevoke: { id: 5n } }, true, 10],
])("applying %s fetches the rows that it reads", (_name, request, isWatched, rows) => {
  const { store, disk, apply, watch } = coldStore();
  watch({ prevKv: isWatched });
  const revision = store.mvcc.currentRevision();
  const outcome = apply(request, () => {
    expect([store.mvcc.currentRevision(), store.leases.exists(5n)]).toEqual([revision, true]);
  });
  expect([outcome.kind, disk.blocked, disk.fetched.size]).toEqual([Object.keys(request)[0], 0, rows]);
});

test("an entry whose rows were fetched ahead is applied without waiting", () => {
  const { store, disk, fetches, apply, entryOf, watch } = coldStore();
  watch({});
  store.machine.fetchAhead({ ...entryOf({}), data: bytes("\xff\xff") }, fetches);
  apply({ put: one }, expect.unreachable);
  expect([disk.blocked, disk.fetched.size]).toEqual([0, 1]);
});

test("a watcher that catches up fetches the previous records", () => {
  const { store, disk, hub, watch, toEnd } = coldStore();
  const startRevision = store.mvcc.currentRevision() + 1;
  for (let number = 0; number < 50; number++) store.put(keyOf(number), "new");
  watch({ startRevision });
  toEnd(() => (hub.syncStep() ? undefined : true));
  expect([hub.eventsTotal, disk.blocked, disk.fetched.size, disk.rounds]).toEqual([50, 0, 50, 1]);
});
