import { type ConfState, EntryType } from "@etcd-ts/raft";
import { encodeEntry, StoreFixture } from "@etcd-ts/store/testing";
import { expect, test, vi } from "vitest";
import { Applier, type ApplierPorts } from "./applier.js";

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
    backend: () => store.backend,
    wantsResult: () => false,
    applied: () => count++,
    settle: () => {},
    progressed: () => {},
  } as unknown as ApplierPorts;
  const { index } = store;
  const applier = new Applier(ports, { index, term: 1, confState: {} as ConfState });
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
  for (const turn of deferred) {
    turn();
    afterEachTurn.push(count);
  }
  expect(afterEachTurn).toEqual(expected);
});

test.each([
  ["while they replicate", true, false, 0],
  ["again when a new leader replaces them", true, true, 0],
  ["together, when the first has to wait", false, false, 1],
])("the rows of entries are fetched %s", (_name, isExpected, isReplaced, waits) => {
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
    backend: () => store.backend,
    wantsResult: () => true,
    applied: () => {},
    settle: () => {},
    progressed: () => {},
  } as unknown as ApplierPorts;
  const { index } = store;
  const applier = new Applier(ports, { index, term: 1, confState: {} as ConfState });
  const entries = Array.from({ length: 20 }, (_, i) => ({
    index: index + 1 + i,
    term: 1,
    type: EntryType.normal,
    data: encodeEntry({ header: { id: 7n }, put: { key: Buffer.from(`k${i}`), prevKv: true } }),
  }));
  const fetchAhead = vi.spyOn(store.machine, "fetchAhead");
  if (isReplaced) applier.expect(entries.map((entry) => ({ ...entry, data: undefined })));
  if (isExpected) applier.expect(entries);
  finishFetches();
  applier.enqueue(entries, () => {});
  let waited = 0;
  for (; !applier.isIdle; waited++) {
    expect(deferred).toEqual([]);
    finishFetches();
    deferred.shift()!();
  }
  expect([waited, fetched.size, fetchAhead.mock.calls.length]).toEqual([waits, 20, isReplaced ? 40 : 20]);
});
