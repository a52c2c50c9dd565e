import { type ConfState, EntryType } from "@etcd-ts/raft";
import { encodeEntry, StoreFixture } from "@etcd-ts/store/testing";
import { expect, test } from "vitest";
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
