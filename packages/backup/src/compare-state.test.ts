/** A member's journal shows what its leases and users were at the last backup. */

import { expect, test } from "vitest";
import { compareWith } from "./compare.js";
import { judgeLineage } from "./lineage.js";
import { Pacer } from "./pacer.js";
import { silent } from "./proof-check.js";
import { UnversionedState } from "./unversioned-state.js";

function stateWith(bucket: string, value: string | undefined) {
  const state = new UnversionedState();
  if (value !== undefined) state.set(bucket, Buffer.from("id"), Buffer.from(value));
  return state;
}

const differs = (part) => ({ kind: "differs", reason: `the state of ${part} at the last backup differs` });

test.each([
  ["another TTL of a lease", "lease", "a", "b", { kind: "continues" }],
  ["an additional lease", "lease", "a", undefined, differs("leases")],
  ["a missing lease", "lease", undefined, "b", differs("leases")],
  ["another password", "authUsers", "a", "b", differs("auth")],
])("the lineage of a member with %s", async (_name, bucket, inMember, inBackup, lineage) => {
  const position = { revision: 5, index: 9, term: 2 };
  const full = { origin: position };
  const noKeys = { pacer: new Pacer(), eachRecord: async () => {}, chain: { full, changes: [] } };
  const journal = { id: 1n, memberId: 1n, start: position, changes: [] };
  const capture = { position, journal, snapshot: noKeys, state: stateWith(bucket, inMember) };
  const end = { position, backup: noKeys, fullCompactRevision: 0, state: stateWith(bucket, inBackup) };
  const candidate = { position, history: { newest: full }, known: silent };
  expect(judgeLineage(await compareWith(capture, candidate, end))).toMatchObject(lineage);
});
