import { EntryType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import {
  hasAppliedOnlyFounding,
  isFoundingEntry,
  isRestoredWithoutElection,
  isRestoreRecord,
} from "./founding-term.js";

test.each([
  ["confChange", 1, true],
  ["confChange", 2, false],
  ["normal", 1, false],
])("a %s entry of term %i adds a founder: %s", (type, term, expected) => {
  expect(isFoundingEntry({ type: EntryType[type], term })).toBe(expected);
});

test.each([
  [0, false],
  [1, true],
  [2, false],
])("a snapshot record or a database at term %i is as a restore leaves it: %s", (term, expected) => {
  expect(isRestoreRecord({ index: 3, term })).toBe(expected);
  expect(hasAppliedOnlyFounding({ index: 3, term })).toBe(expected);
});

test.each([
  ["a restored member", true, 1, { index: 3, term: 1 }],
  ["a restored member after an election", false, 2, { index: 3, term: 1 }],
  ["a new founder", false, 1, { index: 0, term: 0 }],
])("the log of %s is restored and without an election: %s", (_, expected, term, record) => {
  expect(isRestoredWithoutElection({ term }, record)).toBe(expected);
});
