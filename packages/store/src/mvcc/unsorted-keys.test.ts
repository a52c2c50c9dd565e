import { emptyBytes } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { Budget, runToEnd } from "../budget.js";
import { encodeChunk, encodeTombstone, recordOfChunk } from "../records/record.js";
import { KeyIndex } from "./key-index.js";
import { RestoringIndex } from "./restore.js";
import { RowCheck } from "./row-check.js";
import { hashOf } from "./slot-table.js";

/** Keys that are prefixes of each other, end in zeros, have high bytes, and share more than a chunk's prefix can hold. */
function someKeys(count) {
  let state = 1;
  const next = (limit) => {
    state = (state * 48271) % 0x7fffffff;
    return state % limit;
  };
  const prefixes = ["", "/registry/pods/", "p".repeat(300)];
  const suffix = () => Array.from({ length: next(9) }, () => "\0\0ab\xff"[next(5)]).join("");
  return Array.from({ length: count }, () => prefixes[next(3)] + suffix() + "x".repeat(next(50) === 0 ? 400 : 0));
}

/** Puts each key, and deletes some that are there. */
function filled(rows, keys) {
  const live = new Map();
  for (const [at, key] of keys.entries()) {
    const main = at + 2;
    const before = live.get(key);
    if (before !== undefined && at % 3 === 0) {
      live.delete(key);
      rows.add(main, 0, true, encodeTombstone(key));
      continue;
    }
    const meta = { createRevision: before?.createRevision ?? main, modRevision: main, lease: BigInt(at % 2) };
    live.set(key, { ...meta, version: (before?.version ?? 0) + 1 });
    rows.add(main, 0, false, recordOfChunk(encodeChunk(key, emptyBytes, live.get(key))));
  }
  runToEnd(rows.finishTask(new Budget(Number.POSITIVE_INFINITY)));
  return rows.index;
}

function contentOf(index, revisions) {
  index.validate();
  const keys = [];
  index.visit("", undefined, (slot) => {
    keys.push([index.keyOf(slot), ...revisions.map((main) => index.locate(slot, main) && { ...index.located })]);
    return true;
  });
  const counts = revisions.map((main) => runToEnd(index.countTask("", undefined, main, new Budget(1e9))));
  return { keys, counts, live: index.liveCount, leases: [...index.leasedKeys()] };
}

test.each([
  ["at the end", 1200, Number.POSITIVE_INFINITY],
  ["when the keys reach their limit", 1200, 20_000],
  ["before the first key", 1200, 0],
  ["with one key", 1, 1000],
  ["without keys", 0, 1000],
])("an index that is sorted %s equals one that is kept in order", (_, count, bytesMax) => {
  const keys = someKeys(count);
  const revisions = [count >> 2, count >> 1, count + 2];
  const sorted = filled(RestoringIndex.sortingLast(bytesMax, new KeyIndex(16)), keys);
  const ordered = filled(new RestoringIndex(new KeyIndex(16)), keys);
  expect(contentOf(sorted, revisions)).toEqual(contentOf(ordered, revisions));
  for (const index of [sorted, ordered])
    for (const [at, key] of keys.entries()) index.put(`${key}a`, count + 2, at, -1);
  expect(contentOf(sorted, revisions)).toEqual(contentOf(ordered, revisions));
});

test("keys with the same hash are told apart by the index and by the check of rows", () => {
  const byHash = new Map();
  let pair;
  for (let number = 1; pair === undefined; number++) {
    const key = (Math.imul(number, 0x9e3779b1) >>> 0).toString(36);
    if (byHash.has(hashOf(key))) pair = [byHash.get(hashOf(key)), key];
    byHash.set(hashOf(key), key);
  }
  const check = new RowCheck({}, filled(RestoringIndex.sortingLast(1000), pair), () => -1);
  const slotOf = (key, main) => {
    const meta = { createRevision: main, modRevision: main, version: 1, lease: 0n };
    check.add(main, 0, false, recordOfChunk(encodeChunk(key, emptyBytes, meta)));
    return check.slot;
  };
  expect([slotOf(pair[0], 2), slotOf(pair[1], 3)]).toEqual([0, 1]);
  expect(() => slotOf(pair[0], 3)).toThrow("does not have the key and revision that the index expects");
});
