import { messageBytes } from "@etcd-ts/api";
import { encodeMetadata, sizeMetadata } from "@etcd-ts/api/etcdserverpb";
import { encodeLeaseRow, encodeRevisionKey, leaseRowKey } from "@etcd-ts/store";
import { expect, test } from "vitest";
import { compareDatabases, refuseStrangers } from "./agreement.js";
import { StateRows } from "./state-rows.js";
import { withCrc } from "./testing/requests.js";
import { deletionRow, destroyed, gap, logOf, putRow, row, storedRows, unverified } from "./testing/rows.js";

function database({ index = 9, compacted = 0, ...tables }) {
  const meta = [
    row("consistent_index", new Uint8Array(8).with(7, index)),
    row("finishedCompactRev", encodeRevisionKey(compacted, 0)),
    row("scheduledCompactRev", encodeRevisionKey(compacted, 0)),
  ];
  const rows = storedRows({ meta, ...tables });
  return { source: { rows }, tables: new StateRows(rows, () => {}) };
}

const [a, twin] = ["one", "two"].map((text) => putRow("a", 2, { value: withCrc(text) }));
const [wrong, b] = [putRow("a", 2), putRow("b", 3)];
const [root, otherRoot] = [row("root", "\x0a\x04root"), row("root", "\x0a\x04root\x12\x01x")];
const lease = (ttl) => row(leaseRowKey(7n), encodeLeaseRow({ id: 7n, ttl, remainingTtl: 0 }));
const authOn = row("authEnabled", "\x01");
const noChecksums = { owner: [unverified(root)] };
const everything = { key: [a, b], auth: [authOn], authUsers: [root] };

test.each([
  ["equal rows", "agree", everything, everything],
  ["other bytes with one checksum", "differ", { key: [a] }, { key: [twin] }],
  ["a damaged row with the same checksum", "agree", { key: [a] }, { key: [destroyed(a)] }],
  ["a damaged row with another checksum", "may differ", { key: [a] }, { key: [destroyed(wrong)] }],
  ["another row without a checksum", "may differ", { key: [a] }, { key: [unverified(wrong)] }],
  [
    "the same bytes, damaged and without a checksum",
    "agree",
    { key: [destroyed(a)] },
    { key: [unverified(destroyed(a))] },
  ],
  ["another row beside tables without checksums", "may differ", { key: [a] }, { key: [wrong], ...noChecksums }],
  ["a missing last row", "differ", { key: [a, b] }, { key: [a] }],
  ["a missing row that is damaged in the other", "may differ", { key: [destroyed(a)] }, {}],
  ["a row that one has not applied", "agree", { key: [a, b] }, { key: [a], index: 8 }],
  ["a missing earlier row", "differ", { key: [a, b] }, { key: [b], index: 8, compacted: 1 }],
  ["a row that one has compacted", "agree", { key: [a, b] }, { key: [b], compacted: 2 }],
  ["a row that only one's compaction has kept", "differ", { key: [a], compacted: 2 }, { compacted: 2 }],
  [
    "a deletion that only one's compaction has kept",
    "agree",
    { key: [deletionRow("a", 2)], compacted: 2 },
    { compacted: 2 },
  ],
  ["the empty row of a bumped revision", "agree", { key: [row(a.key, "")] }, {}],
  ["rows in a gap", "agree", { key: [a, b] }, { key: [gap([a, b])] }],
  ["equal rows after a gap", "agree", { key: [a, b] }, { key: [gap([a], [], b.key), b] }],
  ["a missing row after a gap", "differ", { key: [a, b] }, { key: [gap([a], [], b.key)] }],
  ["a lost applied index", "agree", everything, { meta: [gap([root])] }],
  ["authentication in one", "differ", { auth: [authOn] }, {}],
  ["a lost authentication setting", "agree", { auth: [authOn] }, { auth: [destroyed(authOn)] }],
  ["another password", "differ", { authUsers: [root] }, { authUsers: [otherRoot] }],
  ["another password at another index", "agree", { authUsers: [root] }, { authUsers: [otherRoot], index: 8 }],
  ["a missing role without checksums", "may differ", { authRoles: [root] }, noChecksums],
  ["a lost user", "agree", { authUsers: [root] }, { authUsers: [destroyed(root)] }],
  ["lost users with long names", "agree", { authUsers: [root] }, { overflow: [gap([root])] }],
  ["a missing lease", "differ", { lease: [lease(5)] }, {}],
  ["another TTL", "agree", { lease: [lease(5)] }, { lease: [lease(6)] }],
  [
    "another password beside lost users",
    "differ",
    ...[root, otherRoot].map((user) => ({ authUsers: [user], overflow: [gap([root])] })),
  ],
])("two databases with %s %s", (_, expected, ...pair) => {
  for (const order of [pair, pair.toReversed()]) {
    const compare = () => compareDatabases(...order.map(database));
    if (expected === "differ")
      expect(compare).toThrow(expect.objectContaining({ message: expect.stringContaining("different histories") }));
    else expect(compare() === undefined ? "agree" : "may differ").toBe(expected);
  }
});

const ofCluster = (clusterId) => messageBytes({ size: sizeMetadata, encode: encodeMetadata }, { clusterId });
/** The first run of its log is unreadable. */
const directory = (text, log = {}, tables = undefined) => ({
  config: { dataDir: "d" },
  runs: [logOf("|"), logOf(text, log)],
  database: tables && { tables },
});
const applied = (index, term, isUnverified = false, rows = {}) =>
  directory("|", {}, { applied: { index, term }, isUnverified, isLost: () => false, get: (_, name) => rows[name] });

test.each([
  ["the same cluster id", directory("23|", { metadata: ofCluster(1n) }, { owner: ofCluster(1n) }), undefined],
  ["another cluster id", directory("|", {}, { owner: ofCluster(2n) }), "is of cluster"],
  [
    "another log's database",
    directory("|", { metadata: ofCluster(1n) }, { owner: ofCluster(2n) }),
    "do not belong together",
  ],
  ["other data in an entry", directory("2|", { data: Uint8Array.of(1) }), "their logs differ"],
  ["a commit in place of an uncommitted entry", directory("2334|"), undefined],
  ["another term at a committed index", directory("22|"), "different entries"],
  ["an earlier term at a later index", applied(9, 2), "different entries"],
  ["such a term without a checksum", applied(9, 2, true), undefined],
  ["an unknown term", applied(9, 0), undefined],
])("whether a second directory with %s is refused", (_, other, error) => {
  const pair = [directory("233|3", { metadata: ofCluster(1n) }), other];
  for (const order of [pair, pair.toReversed()]) {
    if (error === undefined) expect(() => refuseStrangers(order)).not.toThrow();
    else expect(() => refuseStrangers(order)).toThrow(error);
  }
});

test("two databases that have applied different terms at one index are refused", () => {
  expect(() => refuseStrangers([applied(9, 2), applied(9, 3)])).toThrow("different entries");
});

test.each(["recovery", "restore"])("two databases that differ in the row of a %s are refused", (name) => {
  const jumped = applied(12, 3, false, { [name]: Uint8Array.of(1) });
  expect(() => refuseStrangers([applied(9, 2), jumped])).toThrow("lies between them");
  expect(() => refuseStrangers([jumped, jumped])).not.toThrow();
});
