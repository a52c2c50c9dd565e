import { type ConfState, EntryType } from "@etcd-ts/raft";
import { encodeEntry, StoreFixture } from "@etcd-ts/store/testing";
import { expect, test, vi } from "vitest";
import { Applier, type ApplierPorts } from "./applier.js";

const neutralPorts = { entryBegins: () => undefined, entryEnded: () => {}, secureCommit: (_index, done) => done() };

test.each([
  ["its budget", 0, [3, 6, 8]],
  ["its time", 6, [2, 4, 6, 8]],
])("entries that each fit into a turn share %s", (_name, entryMs, expected) => {
  const store = new StoreFixture();
  for (let i = 0; i < 300; i++) store.put(`k${i}`, "");
  const deferred: (() => void)[] = [];
  let count = 0;
  let nowMs = 0;
  const ports = {
    unitsPerIteration: 1000,
    clock: { now: () => (nowMs += entryMs), defer: (callback: () => void) => deferred.push(callback) },
    machine: store.machine,
    backend: () => Object.assign(store.backend, { spill: () => false }),
    wantsResult: () => false,
    applied: () => count++,
    settle: () => {},
    progressed: () => {},
  } as unknown as ApplierPorts;
  const { index } = store;
  const applier = new Applier({ ...neutralPorts, ...ports }, { index, term: 1, confState: {} as ConfState });
  const allExist = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), result: 1 } as const;
  const data = encodeEntry({ header: { id: 7n }, txn: { compare: [allExist] } });
  const entries = Array.from({ length: 8 }, (_, i) => ({
    index: index + 1 + i,
    term: 1,
    type: EntryType.normal,
    data,
  }));
  applier.enqueue(entries, () => {});
  const afterEachTurn = [count];
  while (!applier.isIdle) {
    for (const callback of deferred.splice(0)) callback();
    afterEachTurn.push(count);
  }
  expect(afterEachTurn).toEqual(expected);
});

test.each([
  ["while they replicate", { isExpected: true }, 0, 20],
  ["again when a new leader replaces them", { isExpected: true, isReplaced: true }, 0, 40],
  ["together, when the first has to wait", {}, 1, 20],
  ["together, for a watcher that comes after they were appended", { isExpected: true, isWatchedLater: true }, 1, 40],
])("the rows of entries are fetched %s", (_name, { isExpected, isReplaced, isWatchedLater }, waits, looks) => {
  const store = new StoreFixture();
  for (let i = 0; i < 20; i++) store.put(`k${i}`, "");
  store.backend.commit();
  store.restart();
  const fetched = new Set<number>();
  const disk: (() => void)[] = [];
  const fetchRecords = (main, _sub, _count, fetches) => {
    if (!fetched.has(main)) disk.push(() => fetched.add(main), fetches.begin());
  };
  const finishFetches = () => {
    for (const step of disk.splice(0)) step();
  };
  Object.assign(store.backend, { isCold: () => true, fetchRecords });
  const deferred: (() => void)[] = [];
  const ports = {
    unitsPerIteration: 1000,
    clock: { now: () => 0, defer: (callback: () => void) => deferred.push(callback) },
    machine: store.machine,
    backend: () => Object.assign(store.backend, { spill: () => false }),
    wantsResult: () => true,
    applied: () => {},
    settle: () => {},
    progressed: () => {},
  } as unknown as ApplierPorts;
  const { index } = store;
  const applier = new Applier({ ...neutralPorts, ...ports }, { index, term: 1, confState: {} as ConfState });
  const entries = Array.from({ length: 20 }, (_, i) => ({
    index: index + 1 + i,
    term: 1,
    type: EntryType.normal,
    data: encodeEntry({ header: { id: 7n }, put: { key: Buffer.from(`k${i}`), prevKv: !isWatchedLater } }),
  }));
  const fetchAhead = vi.spyOn(store.machine, "fetchAhead");
  if (isReplaced) applier.expect(entries.map((entry) => ({ ...entry, data: undefined })));
  if (isExpected) applier.expect(entries);
  finishFetches();
  if (isWatchedLater) store.mvcc.observePrevious(() => true);
  applier.enqueue(entries, () => {});
  let waited = 0;
  for (; !applier.isIdle; waited++) {
    expect(deferred).toEqual([]);
    finishFetches();
    deferred.shift()!();
  }
  expect([waited, fetched.size, fetchAhead.mock.calls.length]).toEqual([waits, 20, looks]);
});

/** Each entry is a put that takes a millisecond. */
function backlog(count) {
  const store = new StoreFixture();
  const deferred = [];
  const state = { nowMs: 0, applied: 0 };
  const ports = {
    unitsPerIteration: 100_000,
    clock: {
      now: () => state.nowMs,
      defer: (callback) => deferred.push(callback),
    },
    machine: store.machine,
    backend: () => Object.assign(store.backend, { spill: () => false }),
    wantsResult: () => false,
    entryBegins: () => void state.nowMs++,
    applied: () => state.applied++,
    settle: () => {},
    progressed: () => {},
  };
  const { index } = store;
  const data = encodeEntry({ header: { id: 7n }, put: { key: Buffer.from("k") } });
  const entries = Array.from({ length: count }, (_, i) => ({
    index: index + 1 + i,
    term: 1,
    type: EntryType.normal,
    data,
  }));
  return {
    store,
    deferred,
    state,
    entries,
    applier: new Applier({ ...neutralPorts, ...ports }, { index, term: 1, confState: {} }),
  };
}

test("a slice grows with the other work before it, from 10 to 30 ms", () => {
  const { deferred, state, entries, applier } = backlog(200);
  applier.enqueue(entries, () => {});
  const slices = [1, 30, 500, 0].map((otherMs) => {
    const before = state.applied;
    state.nowMs += otherMs;
    for (const callback of deferred.splice(0)) callback();
    return state.applied - before;
  });
  expect(slices).toEqual([10, 20, 30, 10]);
});

test("the batches of one iteration share apply's time", () => {
  const { deferred, state, entries, applier } = backlog(200);
  applier.enqueue(entries.slice(0, 20), () => {});
  state.nowMs += 500;
  for (const callback of deferred.splice(0)) callback();
  const applied = [20, 30].map((from) => {
    state.nowMs += 500;
    applier.enqueue(entries.slice(from, from + 10), () => {});
    return state.applied;
  });
  expect(applied).toEqual([30, 10 + 30]);
});

test("fetches stay ahead of an apply that is far behind, beyond the entries that Raft has handed over", () => {
  const { store, entries, applier } = backlog(600);
  Object.assign(store.backend, { isCold: () => true });
  const fetchAhead = vi.spyOn(store.machine, "fetchAhead");
  const fetched = () => fetchAhead.mock.calls.map(([entry]) => entry);
  applier.expect(entries.map((entry, i) => (i < 270 ? entry : { ...entry, term: 0 })));
  applier.expect(entries.slice(270));
  expect(fetched()).toEqual(entries.slice(0, 256));
  for (let at = 0; at <= 50; at += 5) applier.enqueue(entries.slice(at, at + 5), () => {});
  expect(fetched()).toEqual(entries.slice(0, 256 + 50));
});
