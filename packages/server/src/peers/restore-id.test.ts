import { expect, test } from "vitest";
import { parseRestoreId, restoreConflict, restoreHeaders, restoreIdOf } from "./restore-id.js";

const record = { timeMs: 1000, index: 50, term: 9, revision: 100, state: "0af" };
const [id, laterId] = ["1000 50 9 100 0af", "1001 4 9 0 0af"];

test.each([
  ["has made its jump", id, { lastRestore: record, appliedTerm: 9 }],
  ["has never been restored", "none", { appliedTerm: 2 }],
  ["has founded an empty cluster", "none", { appliedTerm: 1, beganEmpty: true }],
  ["has just joined", undefined, { appliedTerm: 0 }],
  ["has lost its database", undefined, { appliedTerm: 2, isWithoutDatabase: true }],
  ["was restored by another tool", undefined, { lastRestore: record, appliedTerm: 1 }],
  ["was restored by another tool, and has had a leader", "none", { lastRestore: record, appliedTerm: 8 }],
])("the id of a member that %s is %s", (_, expected, { lastRestore, appliedTerm, isWithoutDatabase, beganEmpty }) => {
  const member = { membership: { lastRestore }, appliedTerm, quarantine: { isWithoutDatabase } };
  expect(restoreIdOf(member, { beganEmpty })).toBe(expected);
});

test("an id is sent in a header, and gives its record back", () => {
  expect([restoreHeaders(id), restoreHeaders(undefined)]).toStrictEqual([{ "x-etcd-ts-restore": id }, {}]);
  expect(parseRestoreId(id)).toEqual(record);
});

test.each([undefined, "none", "1 2 3 4", "1 -2 3 4 a", "1 2 3.5 4 a", "1 2 3 1e16 a", "1 2 3 4 ax", "1 2 3 4 xa"])(
  "%s is no record",
  (text) => {
    expect(parseRestoreId(text)).toBeUndefined();
  },
);

test.each([
  [id, id, undefined],
  [id, undefined, undefined],
  [undefined, id, undefined],
  [id, laterId, "later"],
  [laterId, id, "earlier"],
  ["none", id, "later"],
  [id, "none", "earlier"],
  [id, "1000 50 9 100 b", "earlier"],
])("beside %s, a peer with %s is %s", (own, theirs, conflict) => {
  expect(restoreConflict(own, theirs)).toBe(conflict);
});
