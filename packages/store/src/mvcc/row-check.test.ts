import { describe, expect, test } from "vitest";
import { Budget, runToEnd } from "../budget.js";
import { bytes, StoreFixture } from "../testing/store-fixture.js";

/** a at revision 2, c at 3, and e at 4 and 5. No record is in memory. */
function filled() {
  const store = new StoreFixture();
  for (const key of ["a", "c", "e", "e"]) store.put(key, `value of ${key}`);
  store.restart();
  return store;
}

function flip({ backend }, main, at, mask) {
  const record = backend.getRecord(main, 0).slice();
  record[at] ^= mask;
  backend.putRecord(main, 0, false, record);
}

function readAllRows({ mvcc, backend }, meanwhile = () => {}) {
  const check = runToEnd(mvcc.rowCheckTask(new Budget(Number.POSITIVE_INFINITY)));
  const rows = [];
  backend.scanRecords(0, 0, 100, (main, sub, tombstone, value) => rows.push([main, sub, tombstone, value.slice()]) > 0);
  meanwhile();
  for (const row of rows) check.add(...row);
  check.finish();
}

const reads = {
  get: ({ mvcc }) => mvcc.get("a", 0),
  range: (store) => store.range("a", "z"),
  "sorted range": (store) => store.range("a", "z", { sortTarget: 4, sortOrder: 2 }),
  "previous value of a put": (store) => store.put("a", "new", { prevKv: true }),
  "previous value of a delete": (store) => store.apply({ deleteRange: { key: bytes("a"), prevKv: true } }),
  "previous value of an event": ({ mvcc }) => mvcc.recordAt("a", 2),
  comparison: (store) => store.txn({ compare: [{ key: bytes("a"), target: 3, targetUnion: undefined }] }),
  watch: ({ mvcc }) => mvcc.scanRecords(1, 0, 100, () => true),
  hash: ({ mvcc }) => mvcc.startHash(0).step(1e9),
  snapshot: readAllRows,
};

describe.each([
  ["the name of another key", 2, 0x02],
  ["an unknown name", 2, 0x01],
  ["another revision", 6, 0x01],
  ["a key that is longer than the row", 1, 0x40],
])("a row with %s", (_name, at, mask) => {
  test.each(Object.keys(reads))("fails a %s", (name) => {
    reads[name](filled());
    const store = filled();
    flip(store, 2, at, mask);
    expect(() => reads[name](store)).toThrow("the row of revision 2.0 does not have the key and revision");
    expect(store.mvcc.get("c", 0)).toMatchObject({ count: 1 });
  });
});

test.each(["hash", "snapshot"])("a %s finds a renamed row below the compact revision", (name) => {
  const store = filled();
  store.compact(5);
  reads[name](store);
  store.put("g", "so that the hash is not the compaction's");
  flip(store, 2, 2, 0x01);
  expect(() => reads[name](store)).toThrow("the index has 3 keys at the compact revision, and the rows have 2");
});

test("a compaction during a snapshot is no damage", () => {
  const store = filled();
  store.compact(3);
  expect(() => readAllRows(store, () => store.compact(5))).not.toThrow();
});

test.each([
  [2, 2, 0x02, "revision 3.0 does not continue revision 2.0"],
  [3, 2, 0x02, "revision 3.0 does not continue revision 2.0"],
  [4, 6, 0x01, "revision 4.0 names another revision"],
  [4, 3, 0x40, "revision 4.0 cannot be decoded"],
])("a start refuses a flipped bit in revision %i at byte %i", (main, at, mask, finding) => {
  const store = filled();
  flip(store, main, at, mask);
  store.backend.damaged = (text) => new Error(`reported: ${text}`);
  expect(() => store.restart()).toThrow(`reported: the row of ${finding}`);
});
