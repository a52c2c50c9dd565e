import { messageBytes } from "@etcd-ts/api";
import { encodeConfChange, sizeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, createMessage, EntryType, MessageType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { LeaderRemoval } from "./leader-removal.js";

/** Member 1 follows member 2. `receive` delivers entry 7, which removes member 2. */
function follower() {
  const raft = { id: 1n, lead: 2n, term: 3, applied: 6, removed: 9n };
  const removal = new LeaderRemoval({ raft, isRemoved: (id) => id === raft.removed, appliedIndex: () => raft.applied });
  const receive = ({ change, entry, message } = {}) => {
    const codec = { size: sizeConfChange, encode: encodeConfChange };
    const data = messageBytes(codec, { type: ConfChangeType.removeNode, nodeId: 2n, ...change });
    const entries = [{ type: EntryType.confChange, term: 3, index: 7, data, ...entry }];
    removal.received(createMessage({ type: MessageType.app, from: 2n, to: 1n, term: 3, entries, ...message }));
  };
  return { raft, removal, receive };
}

test.each([
  ["its removal is not applied yet", {}, {}, true],
  ["its removal is applied", {}, { applied: 7, removed: 2n }, true],
  ["its removal was refused", {}, { applied: 7 }, false],
  ["it has a successor", {}, { term: 4, lead: 3n }, false],
  ["another member is removed", { nodeId: 3n }, {}, false],
  ["it gets another URL", { type: ConfChangeType.updateNode }, {}, false],
])("whether the leader is leaving when %s", (_name, change, later, isLeaving) => {
  const { raft, removal, receive } = follower();
  receive({ change });
  Object.assign(raft, later);
  expect(removal.isLeaving).toBe(isLeaving);
});

test.each([
  ["a forwarded proposal", { message: { type: MessageType.prop } }],
  ["an ordinary entry with the same bytes", { entry: { type: EntryType.normal } }],
])("%s is not the leader's removal", (_name, other) => {
  const { removal, receive } = follower();
  receive(other);
  expect(removal.isLeaving).toBe(false);
});

test("a late message of an earlier term does not hide the removal", () => {
  const { removal, receive } = follower();
  receive();
  receive({ message: { term: 2 } });
  expect(removal.isLeaving).toBe(true);
});

test("a removed leader does not count as its own follower", () => {
  const { raft, removal } = follower();
  Object.assign(raft, { lead: 1n, removed: 1n });
  expect(removal.isRemoved).toBe(false);
});
