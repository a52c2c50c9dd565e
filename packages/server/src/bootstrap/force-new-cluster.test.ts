import { EntryType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { forcedPlan } from "./force-new-cluster.js";
import { change } from "./testing/memory-member.js";

/** Member 1 is forced. `voters` and `learners` are those of its database, which has applied index 10 and none of `entries`. */
function force({ entries = [], committedCount = entries.length, voters = [1n], learners = [] }) {
  const members = [...voters, ...learners].map((id) => ({ id, isLearner: learners.includes(id) }));
  const member = {
    ...{ memberId: 1n, clusterId: 7n, members, commit: 10 + committedCount, lastIndex: 20, lastTerm: 3 },
    entries: entries.map((entry, at) => ({ ...entry, term: 3, index: 11 + at })),
    highest: { index: 20, term: 4, revision: 15 },
  };
  return forcedPlan(member, Date.UTC(2020) + 1e11);
}

const plan = { clusterId: "7", source: "1", lastIndex: 20, lastTerm: 3, kept: [], isForced: true };
const [pair, removal] = [[1n, 2n], change("removeNode", 2n)];

test.each([
  ["its database", { voters: pair, learners: [3n] }],
  ["its log", { entries: [change("addNode", 2n)] }],
  ["an uncommitted promotion", { entries: [change("addNode", 2n)], committedCount: 0, learners: [2n] }],
  ["the table that promotes it", { entries: [change("addNode", 1n)], voters: [2n], learners: [1n] }],
  ["an update", { voters: pair, entries: [change("updateNode", 2n)] }],
  ["an uncommitted removal", { voters: pair, entries: [removal], committedCount: 0 }],
  ["a request with the bytes of a removal", { voters: pair, entries: [{ ...removal, type: EntryType.normal }] }],
  ["spite of an empty change", { voters: pair, entries: [{ type: EntryType.confChange }] }],
])("a member with another voter in %s keeps nobody, and jumps by the clock", (_, given) => {
  expect(force(given)).toEqual({ ...plan, revision: 1e13, index: 0.5e13, term: 1e8 });
});

test.each([{ learners: [2n] }, { entries: [change("addLearnerNode", 2n)] }])(
  "the only voter removes its learner without a jump: %#",
  (given) => {
    expect(force(given)).toEqual({ ...plan, revision: 0, index: 21, term: 5 });
  },
);

test("a member that is already alone has no plan", () => {
  expect([force({}), force({ voters: pair, entries: [removal] })]).toEqual([undefined, undefined]);
});

test.each([
  ["a learner", { voters: [2n], learners: [1n] }],
  ["a learner that only the log has", { voters: [2n], entries: [change("addLearnerNode", 1n)] }],
  [
    "a learner whose promotion is not committed",
    { voters: [2n], learners: [1n], entries: [change("addNode", 1n)], committedCount: 0 },
  ],
  ["a removed member", { voters: pair, entries: [change("removeNode", 1n)] }],
])("%s cannot be forced", (_, given) => {
  expect(() => force(given)).toThrow("needs the data of a voting member");
});
