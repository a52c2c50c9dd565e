import { crc32c } from "@etcd-ts/api";
import { encodeLeaseRow, leaseRowKey } from "@etcd-ts/store";
import { expect, test, vi } from "vitest";
import { objectionToDamage } from "./acceptance.js";
import { damaged, deletionRow, destroyed, putRow, rawFile, row } from "./testing/rows.js";

const leases = [2n, 3n].map((id) => row(leaseRowKey(id), encodeLeaseRow({ id, ttl: 5, remainingTtl: 0 })));
const first = putRow("a", 2);
const second = (more = {}) => putRow("a", 3, { created: 2, version: 2, ...more });
const readAs = (written, found) => ({ ...written, value: found.value });

function objectionTo(tables) {
  const file = { ...rawFile({ lease: leases, ...tables }), close: vi.fn() };
  const objection = objectionToDamage({ codec: { crc32c }, openRawFile: () => file }, "lmdb-1");
  expect(file.close).toHaveBeenCalled();
  return objection;
}

test.each([
  ["a value", [damaged(first), deletionRow("a", 3)]],
  ["one bit of a value", [damaged(first, "v", "w")]],
  ["two values beside a deletion", [damaged(first), damaged(second(), "val", "!!!"), deletionRow("a", 4)]],
  ["the value of a key with a lease", [first, damaged(second({ lease: 2n }))]],
  ["an earlier value whose lease has ended", [damaged(putRow("a", 2, { lease: 9n })), second()]],
  ["a value after an intact row that is inconsistent", [second({ lease: 9n }), damaged(putRow("b", 4))]],
])("damage to %s may be accepted", (_, key) => {
  expect(objectionTo({ key })).toBeUndefined();
});

test.each([
  ["a whole row", [destroyed(first)]],
  ["two whole rows", [destroyed(first), destroyed(putRow("other", 3))]],
  ["one bit of a name", [damaged(first, "a", "c")]],
  ["the name of an existing key", [first, damaged(second(), "a", "z")]],
  ["a deletion", [first, putRow("z", 3), damaged(deletionRow("a", 4), "a", "z")]],
  ["one bit of a version", [first, readAs(second(), second({ version: 3 }))]],
  ["one bit of a lease", [first, readAs(second({ lease: 2n }), second({ lease: 3n }))]],
  ["several bits of a lease", [first, readAs(second({ lease: 2n }), second({ lease: 9n }))]],
  ["the tag of a lease", [first, damaged(second({ lease: 2n }), "value\x30", "value\x48")]],
  ["a lease that became zero", [first, damaged(second({ lease: 3n }), "value\x30\x03", "value\x30\0")]],
  ["one bit of a value's length", [damaged(first, "\x05value", "\x07value")]],
])("damage to %s is refused", (_, key) => {
  expect(objectionTo({ key })).toContain("is damaged in more than its value");
});

test("damage to any other table is refused", () => {
  expect(objectionTo({ lease: [destroyed(leases[0])] })).toContain('table "lease"');
});

test("a database of which nothing can be read is refused", () => {
  const file = { hasTable: () => false, get() {}, rows: () => [], strayValues: () => [], close() {} };
  expect(objectionToDamage({ codec: { crc32c }, openRawFile: () => file }, "lmdb-1")).toContain("cannot be read");
});
