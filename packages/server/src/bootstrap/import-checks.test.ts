import { messageBytes } from "@etcd-ts/api";
import { encodeInternalRaftRequest, sizeInternalRaftRequest } from "@etcd-ts/api/etcdserverpb";
import { encodeConfChange, sizeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, EntryType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { refuseOlderCluster, refuseWrongMembers } from "./import-checks.js";

const requests = { size: sizeInternalRaftRequest, encode: encodeInternalRaftRequest };
const setVersion = (ver) => ({
  type: EntryType.normal,
  data: messageBytes(requests, { header: { id: 1n }, clusterVersionSet: { ver } }),
});
const v2Request = { type: EntryType.normal, data: new TextEncoder().encode("\x08\x01\x12\x03PUT\x1a\x0a/0/version") };
const change = (type, nodeId) => ({
  type: EntryType.confChange,
  data: messageBytes({ size: sizeConfChange, encode: encodeConfChange }, { type, nodeId }),
});

/** The log's voters are 1 and 2. */
function data({ version, entries = [], term = 2, voters = [1n, 2n], learners = [] }) {
  return {
    dataDir: "data",
    membership: { clusterVersion: () => version, confState: () => ({ voters, learners }) },
    index: 10,
    mark: { index: 10, term: 1, confState: { voters: [1n, 2n], learners: [] } },
    log: { hardState: { term }, entries: entries.map((entry, i) => ({ ...entry, index: 11 + i })) },
  };
}

test.each([
  ["3.5", { version: "3.5.0" }],
  ["3.5 before it has a version", { entries: [v2Request] }],
  ["3.5 with a founder that never started", { version: "3.0.0", entries: [v2Request] }],
  ["a downgrade that only the log has", { version: "3.6.0", entries: [setVersion("3.5.0")] }],
])("refused: %s", (_name, given) => {
  expect(() => refuseOlderCluster(data(given))).toThrow("etcd 3.5 or older");
});

test.each([
  ["3.6 with entries of 3.5", { version: "3.6.0", entries: [v2Request] }],
  ["an upgrade that only the log has", { version: "3.5.0", entries: [v2Request, setVersion("3.6.0")] }],
  ["3.6 with a founder that never started", { version: "3.0.0" }],
  ["a restored snapshot of 3.5", { version: "3.5.0", term: 1 }],
])("accepted: %s", (_name, given) => {
  expect(() => refuseOlderCluster(data(given))).not.toThrow();
});

test.each([
  [{ voters: [1n, 2n, 3n] }, /3 is a voter in the database and absent in the log.*member remove/],
  [{ voters: [1n], learners: [2n] }, /2 is a learner in the database and a voter in the log.*replace/],
  [{ voters: [1n], entries: [change(ConfChangeType.updateNode, 2n)] }, /2 is absent in the database/],
])("members that differ from the log's are refused (%#)", (given, message) => {
  expect(() => refuseWrongMembers(data(given))).toThrow(message);
});

test("a change in the log may or may not be in the database", () => {
  const entries = [change(ConfChangeType.removeNode, 2n), change(ConfChangeType.addNode, 3n)];
  for (const voters of [[1n, 2n], [1n], [1n, 3n]]) {
    expect(() => refuseWrongMembers(data({ voters, entries }))).not.toThrow();
  }
});

test.each([
  ["a downgrade that the database has already seen", setVersion("3.5.0"), 11],
  ["a change of members with the bytes of a downgrade", { ...setVersion("3.5.0"), type: EntryType.confChange }, 10],
  [
    "another request",
    { type: EntryType.normal, data: messageBytes(requests, { header: { id: 1n }, put: { key: Uint8Array.of(1) } }) },
    10,
  ],
  ["a malformed request", { type: EntryType.normal, data: Uint8Array.of(0xff) }, 10],
])("the database's version holds in spite of %s", (_name, entry, index) => {
  expect(() => refuseOlderCluster({ ...data({ version: "3.6.0", entries: [entry] }), index })).not.toThrow();
});

test.each([undefined, { voters: [], learners: [] }])(
  "a snapshot record with the members %j is not compared",
  (confState) => {
    expect(() => refuseWrongMembers({ ...data({}), mark: { confState } })).not.toThrow();
  },
);

test("a request with the bytes of a removal explains no missing member, and removing another one is no remedy", () => {
  const entries = [{ ...change(ConfChangeType.removeNode, 2n), type: EntryType.normal }];
  expect(() => refuseWrongMembers(data({ voters: [1n, 3n], entries }))).toThrow(/2 is absent.*replace this member/);
});
