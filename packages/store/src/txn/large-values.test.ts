/** A request of a few bytes may touch megabytes. They count against its slice, and its answer has an end. */

import { createRangeRequest, createTxnRequest, type RequestOpInit } from "@etcd-ts/api/etcdserverpb";
import { expect, test } from "vitest";
import { Budget, runToEnd } from "../budget.js";
import { sortOrder, sortTarget } from "../mvcc/selection.js";
import { sizeInPieces } from "../responses/kv-responses.js";
import { bytes, StoreFixture } from "../testing/store-fixture.js";
import { txnTask } from "./execute-txn.js";
import type { TxnResult } from "./outcome.js";

const valueUnits = 100;
const valueBytes = valueUnits * 2048;
const budget = 1000;
const key = bytes("a");
const rangeEnd = bytes("z");
const get: RequestOpInit = { request: { kind: "requestRange", value: { key } } };

function storeWith(keys: string): StoreFixture {
  const store = new StoreFixture({ budget });
  for (const each of keys) store.put(each, "v".repeat(valueBytes));
  return store;
}

test.each([
  ["comparing it", { txn: { compare: [{ key, target: 3 as const }] } }],
  ["comparing its lease, in a range", { txn: { compare: [{ key, rangeEnd, target: 4 as const }] } }],
  ["getting it", { txn: { success: [get] } }],
  ["keeping it", { put: { key, ignoreValue: true } }],
  ["returning it as deleted", { deleteRange: { key, prevKv: true } }],
])("a value's size is paid for by %s", (_what, request) => {
  const store = storeWith("a");
  store.apply(request);
  expect(budget - store.machine.budgetLeft).toBeCloseTo(valueUnits, -1);
});

test("a sort by value ends its slice after few comparisons", () => {
  const store = storeWith("abcdefghijklmnop");
  const byValue = { sortTarget: sortTarget.value, sortOrder: sortOrder.ascend, keysOnly: true };
  const read = store.mvcc.startRange(createRangeRequest({ key, rangeEnd, ...byValue }));
  let slices = 1;
  while (read.step(valueUnits) === undefined) slices++;
  // Sixteen are for reading the values.
  expect(slices).toBeGreaterThan(16 + 15);
  store.put("k", "first");
  expect(store.keys("a", "z", { ...byValue, limit: 3 })).toBe("k,a,b count 16 more");
});

test("beyond what an answer can hold nothing more is read, but all is written", () => {
  const { mvcc, leases } = storeWith("a");
  const nested: RequestOpInit = { request: { kind: "requestTxn", value: { success: [get, get] } } };
  const put: RequestOpInit = { request: { kind: "requestPut", value: { key } } };
  const ports = {
    before: mvcc.view(),
    leases,
    begin: () => mvcc.begin(),
    wantsResult: true,
    budget: new Budget(Number.POSITIVE_INFINITY),
    counts: mvcc.counts,
  };
  const request = createTxnRequest({ success: [nested, nested, nested, put] });
  const result = runToEnd(txnTask(request, ports, 2.5 * valueBytes)) as TxnResult;
  expect(sizeInPieces(result) / valueBytes).toBeCloseTo(3);
  expect(result.responses.at(-1)).toMatchObject({ kind: "put", revision: 3 });
});
