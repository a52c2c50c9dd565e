import { messageBytes } from "@etcd-ts/api";
import { encodeMetadata, sizeMetadata } from "@etcd-ts/api/etcdserverpb";
import { encodeConfChange, sizeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, EntryType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { warnWithoutMajority } from "./majority.js";
import { collector, row, storedRows } from "./testing/rows.js";

const ownerOf = (nodeId) => messageBytes({ size: sizeMetadata, encode: encodeMetadata }, { nodeId });
const [a, b, learner] = [0xan, 0xbn, 0xdn].map((id) => ({ runs: [], database: { tables: { owner: ownerOf(id) } } }));
const members = [..."abcd"].map((id) => row(id, JSON.stringify({ isLearner: id === "d" })));

function change(name, nodeId) {
  const data = messageBytes({ size: sizeConfChange, encode: encodeConfChange }, { type: ConfChangeType[name], nodeId });
  return { type: EntryType.confChange, data };
}

test.each([
  ["two of three voters", [a, b], [{ type: EntryType.normal }], undefined],
  ["a voter and another one's log", [a, { runs: [{}, { metadata: ownerOf(0xbn) }] }], [], undefined],
  ["a voter twice, a learner and an unknown member", [a, a, learner, { runs: [] }], [], "1 of 3 voters"],
  ["two voters after a promotion", [a, b], [change("addNode", 0xdn)], "2 of 4 voters"],
  ["two voters after a learner has joined", [a, b], [change("addLearnerNode", 0xen)], undefined],
  ["a voter and a removed one", [a, b], [change("removeNode", 0xbn)], "1 of 2 voters"],
])("the warning for the directories of %s", (_, directories, entries, warning) => {
  const { lines, report } = collector();
  warnWithoutMajority(directories, { rows: storedRows({ members }), entries }, report);
  expect(lines).toEqual(warning ? [expect.stringContaining(warning)] : []);
});

test("without the member list, no directories count as a majority", () => {
  const { lines, report } = collector();
  warnWithoutMajority([a, b], { rows: storedRows({}), entries: [] }, report);
  expect(lines).toEqual([expect.stringMatching(/^warning: the member list is lost/)]);
});
