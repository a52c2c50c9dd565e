import { EntryType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { adding, change } from "../bootstrap/testing/memory-member.js";
import { claimOf, isSoleVoter, ownIdentity, requestOf, storedUrlsOf } from "./own-identity.js";
import { joinParts, openedMember, urlOf } from "./testing/join-parts.js";

const parts = joinParts({}, { founders: [9] });
const firstPeers = new Map([1n, 7n].map((id) => [id, [urlOf(id)]]));
const admitted = [1n, 8n].map((id) => ({ id, peerUrls: [urlOf(id)] }));
const identity = (files, table = []) => ownIdentity(parts, { ...openedMember(parts, files), firstPeers }, table);

test.each([
  ["a logged voter", adding(4n), 10, [1n, 2n, 4n], [3n]],
  ["a logged learner", adding(4n, { isLearner: true }), 10, [1n, 2n], [3n, 4n]],
  ["a logged promotion", change("addNode", 3n), 10, [1n, 2n, 3n], [3n]],
  ["a committed promotion", change("addNode", 3n), 11, [1n, 2n, 3n], []],
  ["a logged removal", change("removeNode", 2n), 10, [1n, 2n], [3n]],
  ["a committed removal", change("removeNode", 2n), 11, [1n], [3n]],
  ["a request with the bytes of an addition", { ...adding(4n), type: EntryType.normal }, 11, [1n, 2n], [3n]],
])("additions count when logged, and removals when committed: %s", (_, entry, commit, voterIds, learnerIds) => {
  const own = identity({ voters: [1, 2], learners: [3], entries: [entry], commit });
  expect(own.log).toEqual({ lastIndex: 11, voterIds, learnerIds });
  expect(new Set(own.knownUrls)).toEqual(new Set([9, ...voterIds, ...learnerIds].map(urlOf)));
});

test.each([
  ["a founder before its first entry", { index: 0, voters: [] }, [], [9, 1, 7]],
  ["a founder before its first commit", { index: 0, voters: [], entries: [adding(2n), adding(1n)] }, [], [9, 2, 1]],
  ["a joiner before its first entry", { index: 0, voters: [] }, admitted, [9, 1, 8]],
  ["a joiner that has applied its addition", { voters: [1, 2] }, admitted, [9, 1, 2]],
])("%s knows its own URL and those of its cluster", (_, files, table, hosts) => {
  const own = identity(files, table);
  expect([storedUrlsOf(own), own.knownUrls]).toEqual([[urlOf(1)], hosts.map(urlOf)]);
});

test.each([
  [[2], [1], admitted],
  [[2], [], []],
])("a member that its table lacks keeps that table unless it is still joining (%#)", (voters, removed, table) => {
  const own = identity({ voters, removed }, table);
  expect([own.members.map(({ id }) => id), storedUrlsOf(own), isSoleVoter(own)]).toEqual([[2n], [], false]);
});

test.each([
  ["is quarantined", { quarantine: { isActive: true } }],
  ["lacks entries after its database", { appliedIndex: 5 }],
])("a member that %s does not take itself for the sole voter", (_, state) => {
  const opened = openedMember(parts, { voters: [1] });
  expect(isSoleVoter(ownIdentity(parts, opened, []))).toBe(true);
  Object.assign(opened.member, state);
  expect(isSoleVoter(ownIdentity(parts, opened, []))).toBe(false);
});

test("a member gives its URL only to those it knows", () => {
  expect([2, 8].map((id) => requestOf(identity(), urlOf(id)))).toEqual([
    { subjectId: "1", senderUrl: urlOf(1) },
    { subjectId: "1" },
  ]);
});

test("a claim says whether the caller has been removed", () => {
  const opened = openedMember(parts, { removed: [4] });
  expect(["2", "4", undefined].map((id) => claimOf(parts, opened, id).isSubjectRemoved)).toEqual([false, true, false]);
});

test.each([
  [{ backend: { durableIndex: 10 } }, { appliedIndex: 10, appliedTerm: 5, hasLeader: false }],
  [{ leader: 2n }, { appliedIndex: 4, appliedTerm: 3, hasLeader: true }],
])("a claim has the last entry that the member table reflects, whether or not the log has it (%#)", (state, claim) => {
  const opened = openedMember(parts);
  Object.assign(opened.member, { appliedIndex: 4, appliedTerm: 3 }, state);
  expect(claimOf(parts, opened)).toMatchObject(claim);
});

test("only an entry that adds the member as a voter gives it a stored URL", () => {
  expect(storedUrlsOf(identity({ voters: [2], entries: [adding(1n, { isLearner: true })] }))).toEqual([]);
});
