import { messageBytes } from "@etcd-ts/api";
import { encodeConfChange, sizeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, createMessage, EntryType, MessageType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { LeaderRemoval } from "./leader-removal.js";

test.each([
  ["its removal is not applied yet", {}, {}, true],
  ["its removal is applied", {}, { applied: 7, removed: 2n }, true],
  ["its removal was refused", {}, { applied: 7 }, false],
  ["it has a successor", {}, { term: 4, lead: 3n }, false],
  ["another member is removed", { nodeId: 3n }, {}, false],
  ["it gets another URL", { type: ConfChangeType.updateNode }, {}, false],
])("whether the leader is leaving when %s", (_name, change, later, isLeaving) => {
  const raft = { id: 1n, lead: 2n, term: 3, applied: 6, removed: 9n };
  const removal = new LeaderRemoval({ raft, isRemoved: (id) => id === raft.removed, appliedIndex: () => raft.applied });
  const codec = { size: sizeConfChange, encode: encodeConfChange };
  const data = messageBytes(codec, { type: ConfChangeType.removeNode, nodeId: 2n, ...change });
  const entries = [{ type: EntryType.confChange, term: 3, index: 7, data }];
  removal.received(createMessage({ type: MessageType.app, from: 2n, to: 1n, term: 3, entries }));
  Object.assign(raft, later);
  expect(removal.isLeaving).toBe(isLeaving);
});
