/** The option `commitsChangesAlone`: a restarted node whose log has configuration changes beyond its commit index. */

import { expect, test } from "vitest";
import { ConfChangeType } from "./conf-change.js";
import { storageWith, TestNode, votersTo } from "./testing/group.js";
import { EntryType, RaftState } from "./types.js";

const { addNode, addLearnerNode, removeNode } = ConfChangeType;
const add = (nodeId) => ({ type: addNode, nodeId });
const addLearner = (nodeId) => ({ type: addLearnerNode, nodeId });
const remove = (nodeId) => ({ type: removeNode, nodeId });
/** The application refuses a change by applying it to no node. */
const refused = add(0n);

/** Campaigns, applying what is committed, for as long as that changes anything. The log has 7 entries, and 2 are committed. */
function restart(changes, { voters = 1, commitsChangesAlone = true } = {}) {
  const storage = storageWith(votersTo(voters), [], { term: 1, commit: 2 });
  const typeAt = (index) => (index in changes ? EntryType.confChange : EntryType.normal);
  storage.append([1, 2, 3, 4, 5, 6, 7].map((index) => ({ type: typeAt(index), term: 1, index, data: undefined })));
  const member = new TestNode(storage, { commitsChangesAlone, preVote: true });
  for (let round = 0; round < 4; round++) {
    member.node.campaign();
    member.work();
    for (const { index } of member.committed.splice(0)) {
      if (index in changes) member.node.applyConfChange(changes[index]);
    }
  }
  return { leads: member.raft.state === RaftState.leader, commit: member.raft.log.committed };
}

test.each([
  ["a second voter", { 5: add(2n) }, 1],
  ["a learner and its promotion", { 3: addLearner(2n), 5: add(2n) }, 1],
  ["a refused addition and an accepted one", { 3: refused, 5: add(2n) }, 1],
  ["a second voter and a third", { 5: add(2n), 6: add(3n) }, 1],
  ["a committed removal and a new second voter", { 2: remove(2n), 5: add(3n) }, 2],
])("a node whose log has %s commits up to the second voter and does not lead alone", (_, changes, voters) => {
  expect(restart(changes, { voters })).toEqual({ leads: false, commit: 5 });
});

test.each([
  ["no change", {}],
  ["a learner", { 5: addLearner(2n) }],
  ["a refused addition", { 5: refused }],
])("the only voter leads if its log has %s", (_, changes) => {
  expect(restart(changes)).toEqual({ leads: true, commit: 8 });
});

test("one of two voters commits nothing by itself", () => {
  expect(restart({ 5: remove(2n) }, { voters: 2 })).toEqual({ leads: false, commit: 2 });
});

test("without the option the only voter leads, as in etcd-io/raft", () => {
  expect(restart({ 5: add(2n) }, { commitsChangesAlone: false })).toEqual({ leads: true, commit: 8 });
});

test("a change that is not stored yet is not committed", () => {
  const member = new TestNode(storageWith(votersTo(1)), { commitsChangesAlone: true });
  member.node.campaign();
  member.work();
  member.node.proposeConfChange({ ...add(2n), context: new Uint8Array() });
  member.raft.becomeFollower(2, 0n);
  member.node.campaign();
  expect([member.raft.log.committed, member.raft.log.lastIndex()]).toEqual([1, 2]);
});
