import { EtcdError } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { restoredRevisionOf, Source } from "./source.js";

/** Without `index`, the user may not ask for the status. */
function sourceAt(revision, index) {
  const header = { clusterId: 10n, revision };
  const status = async () => {
    if (index === undefined) throw new EtcdError({ code: 7, message: "etcdserver: permission denied" });
    return { header, raftIndex: index, raftAppliedIndex: index };
  };
  return new Source({ kv: { get: async () => ({ header, kvs: [] }) }, maintenance: { status } }, new Uint8Array());
}

const jump = 2e13;
const copiedAt = (revision, index) => ({ source: "a", revision, checked: { revision, index } });

test.each([
  ["a write in every entry", copiedAt(100, 110), 2e9, 2e9 + 10, true],
  ["one revision more than entries", copiedAt(100, 110), 201, 210, false],
  ["writes after a recovery", copiedAt(jump, jump / 2), jump + 50, jump / 2 + 50, true],
  ["a second recovery", copiedAt(jump, jump / 2), jump + 1e6, jump / 2 + 5e5, false],
  ["a recovery after a restore that raised only the revision", copiedAt(jump, 9), jump + 1e6, jump / 2 + 5e5, false],
  ["writes, without a status", copiedAt(100), 1e6, undefined, true],
  ["a bump of a billion, without a status", copiedAt(100), 1e9 + 50, undefined, false],
  ["writes after a checkpoint of 1.5", { source: "a", revision: 100 }, 200, 150, true],
  ["a bump after a checkpoint of 1.5", { source: "a", revision: 100 }, 200, 5, false],
  ["a restore during a full copy", { ...copiedAt(100, 110), revision: 0 }, 90, 5, false],
])("%s", async (_, copied, revision, index, goesOn) => {
  const result = await sourceAt(revision, index)
    .check(copied)
    .catch((error) => error);
  expect(result.name).toBe(goesOn ? undefined : "OtherHistoryError");
});

test("the writes from before a jump are told from those after it", () => {
  expect(restoredRevisionOf({ log: { revision: jump + 5, index: jump / 2 + 9 } })).toBe(jump - 8);
  expect(restoredRevisionOf({ log: { revision: 100, index: 104 } })).toBe(0);
});

test("a quiet prefix is watched again from the revision of the last progress notification", async () => {
  const source = sourceAt(150, 160);
  const starts = [];
  source.client.sleep = async () => {};
  source.client.watch = (_, { startRevision }) => {
    starts.push(startRevision);
    return [{ events: [], header: { revision: 150 } }];
  };
  for await (const { changes } of source.changes(copiedAt(100, 110))) {
    expect(changes).toEqual([]);
    if (starts.length === 2) break;
  }
  expect(starts).toEqual([101, 151]);
});
