/**
 * A request of a megabyte holds a hundred thousand operations. Were each compared with each, a member would answer
 * nobody for half a minute: so ten times as many may take ten times the work, and not a hundred.
 */

import type { RequestOpInit } from "@etcd-ts/api/etcdserverpb";
import { createTxnRequest } from "@etcd-ts/api/etcdserverpb";
import { expect, test } from "vitest";
import { workOf } from "../../../../../harness/measurement/work-counter.js";
import { bytes, StoreFixture } from "../../testing/store-fixture.js";
import { checkTxn } from "../check-request.js";

const [few, many] = [300, 3000];
const growthMax = 20;

function numbers(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i);
}

function deletes(count: number): RequestOpInit[] {
  return numbers(count).map((i) => {
    return { request: { kind: "requestDeleteRange", value: { key: bytes(`d${i}`), rangeEnd: bytes(`d${i}+`) } } };
  });
}

function puts(count: number, ignoreValue = false): RequestOpInit[] {
  return numbers(count).map((i) => {
    return { request: { kind: "requestPut", value: { key: bytes(`p${i}`), ignoreValue } } };
  });
}

function within(success: readonly RequestOpInit[]): RequestOpInit {
  return { request: { kind: "requestTxn", value: { success: [...success] } } };
}

test("what is put is not compared with all that is deleted", () => {
  const cost = (count: number): number => {
    const request = createTxnRequest({ success: [within([...deletes(count), ...puts(count)]), ...puts(1, true)] });
    return workOf(() => expect(checkTxn(request, Number.POSITIVE_INFINITY)).toBe("duplicateKey"));
  };
  expect(cost(many) / cost(few)).toBeLessThan(growthMax);
});

test("nor are keys whose values are kept", () => {
  const cost = (count: number): number => {
    const store = new StoreFixture();
    store.apply({ txn: { success: puts(count) } });
    const txn = { success: [...deletes(count), ...puts(count, true)] };
    return workOf(() => expect(store.apply({ txn }).kind).toBe("txn"));
  };
  expect(cost(many) / cost(few)).toBeLessThan(growthMax);
});

test.each([
  ["puts", { success: [within(puts(1000))] }],
  ["ranges without keys to delete", { success: deletes(1000) }],
  ["comparisons", { compare: numbers(1000).map((i) => ({ key: bytes(`p${i}`) })) }],
])("a thousand %s are applied in slices, between which nobody sees them", (_what, txn) => {
  const betweenSteps = (): void => expect(store.mvcc.currentRevision()).toBe(1);
  const store: StoreFixture = new StoreFixture({ budget: 100, betweenSteps });
  expect(store.apply({ txn })).toMatchObject({ kind: "txn", succeeded: true });
  expect(store.steps).toBeGreaterThanOrEqual(10);
});

test("transactions nested in each other hand up what they touch, which is found there", () => {
  let nested = within([...deletes(2), ...puts(2)]);
  for (const outer of ["x", "y", "z"]) {
    nested = within([nested, { request: { kind: "requestDeleteRange", value: { key: bytes(outer) } } }]);
  }
  const check = (key: string): string | undefined => {
    const last: RequestOpInit = { request: { kind: "requestPut", value: { key: bytes(key) } } };
    return checkTxn(createTxnRequest({ success: [nested, last] }), 128);
  };
  expect(["p", "d1+", "d1", "p1", "x", "z"].map(check)).toEqual([
    ...[undefined, undefined],
    ...Array.from({ length: 4 }, () => "duplicateKey"),
  ]);
});
