import { type Entry, EntryType } from "@etcd-ts/raft";
import type { Outcome } from "@etcd-ts/store";
import { expect, test } from "vitest";
import { conflictOf, Deduplicator } from "./deduplicator.js";
import { otherRequest } from "./results.js";
import { sizeInEntry, writeToEntry } from "./write-id.js";

const id = {
  name: "key",
  user: "",
  fingerprint: 7,
  canonicalFingerprint: 0,
  digest: 0,
  flow: 1,
  positionIndex: 0,
  positionRevision: 0,
};
const oldToken = { kind: "refused", reason: "authOldRevision" } as Outcome;

/** A new leader whose log has so many entries with the same id, and has applied none. */
function leaderWith(count: number) {
  const data = new Uint8Array(sizeInEntry(id));
  writeToEntry(id, data);
  const entries = Array.from(
    { length: count },
    (_, at): Entry => ({ type: EntryType.normal, term: 1, index: at + 1, data }),
  );
  let applied = 0;
  const deduplicator = new Deduplicator(
    {
      log: { committed: count, lastIndex: count, term: 2, entriesAfter: (index) => entries.slice(index) },
      recordBytesMax: 100_000,
      counts: { writeRecordBytes: 0, writeRecordsEvicted: 0 },
      appliedIndex: () => applied,
      hasPeerWithoutSupport: () => false,
    },
    { index: 0, revision: 0 },
  );
  const apply = (outcome: Outcome) => {
    deduplicator.begin(entries[applied]!);
    deduplicator.end(++applied, outcome, 0);
  };
  return { apply, check: () => deduplicator.check(id) };
}

test("an id is new again only when all of its entries were refused for their token", () => {
  const { apply, check } = leaderWith(3);
  for (let count = 0; count < 3; count++) {
    expect(check()).toBe("unapplied");
    apply(oldToken);
  }
  expect(check()).toBe("new");
});

test("a repeat gets the result of the entry that follows a refused one", () => {
  const { apply, check } = leaderWith(2);
  apply(oldToken);
  apply({ kind: "leaseRevoke", revision: 9 } as Outcome);
  expect(check()).toMatchObject({ index: 2, revision: 9 });
});

test.each([
  ["the usual encoding and another", [7, 0], [8, 7], undefined],
  ["two unusual encodings", [8, 7], [9, 7], undefined],
  ["the same unusual bytes, once through release 1.0.0", [8, 0], [8, 7], undefined],
  ["two requests in the usual encoding", [7, 0], [8, 0], otherRequest],
  ["two requests in unusual encodings", [8, 7], [9, 6], otherRequest],
  ["two requests with one CRC", [7, 0, 1], [7, 0, 2], otherRequest],
  ["the same request, once through release 1.2", [7, 0, 1], [7, 0, 0], undefined],
] as const)("fingerprints of %s", (_, first, second, conflict) => {
  const [a, b] = [first, second].map(([fingerprint, canonicalFingerprint, digest = 0]) => ({
    ...id,
    fingerprint,
    canonicalFingerprint,
    digest,
  }));
  expect([conflictOf(a!, b!), conflictOf(b!, a!)]).toEqual([conflict, conflict]);
});
