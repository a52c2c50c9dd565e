import { messageBytes } from "@etcd-ts/api";
import { AlarmType, encodeAlarmMember, encodeMetadata, sizeAlarmMember, sizeMetadata } from "@etcd-ts/api/etcdserverpb";
import { encodeLeaseRow, encodeRevisionKey, leaseRowKey } from "@etcd-ts/store";
import { expect, test } from "vitest";
import { tableNames } from "../database.js";
import { StateRows } from "./state-rows.js";
import { collector, damaged, destroyed, gap, row, storedRows, unverified } from "./testing/rows.js";

const number = (name, value) => row(name, new Uint8Array(8).with(7, value));
/** Users and roles both have their name in field 1. */
const root = row("root", "\x0a\x04root");
const longRow = (table, name = "root") =>
  row(Uint8Array.of(tableNames.indexOf(table)), `\0\0\0\x04${name}\x0a\x04root`);
const lease = row(leaseRowKey(7n), encodeLeaseRow({ id: 7n, ttl: 5, remainingTtl: 0 }));
const alarm = (memberId, type = AlarmType.CORRUPT) =>
  row(messageBytes({ size: sizeAlarmMember, encode: encodeAlarmMember }, { memberId, alarm: type }), "");
const owner = row("wal_metadata", messageBytes({ size: sizeMetadata, encode: encodeMetadata }, { nodeId: 1n }));
const [index, term] = [number("consistent_index", 9), number("term", 2)];
const [scheduled, finished] = [
  row("scheduledCompactRev", encodeRevisionKey(5, 0)),
  row("finishedCompactRev", encodeRevisionKey(4, 0)),
];
const [authOn, authOff] = [row("authEnabled", "\x01"), row("authEnabled", "\0")];

function read(tables) {
  const findings = collector();
  return { state: new StateRows(storedRows(tables), findings.report), ...findings };
}

test.each([
  ["alarm", alarm(1n), [alarm(1n, AlarmType.NONE)]],
  ["auth", authOn, [row("authEnabled", "\x02"), row("authEnabled", "\x01\x01"), row("other", "\x01")]],
  ["authUsers", root, [damaged(root, "root", "toor"), destroyed(root)]],
  ["authRoles", root, [damaged(root, "root", "toor")]],
  ["cluster", row("clusterVersion", "10.11.12"), ["v3.6.0", "3.6.0x"].map((text) => row("clusterVersion", text))],
  ["cluster", row("downgrade", "{}"), [row("downgrade", "1")]],
  ["cluster", row("recovery", "{}"), [row("recovery", "{")]],
  ["cluster", row("restore", "{}"), [row("restore", "{")]],
  ["lease", lease, [{ ...lease, key: leaseRowKey(8n) }]],
  ["meta", term, [destroyed(term), row("term", new Uint8Array(9))]],
  ["meta", finished, [destroyed(finished), row("finishedCompactRev", new Uint8Array(18))]],
  ["overflow", longRow("authUsers"), [longRow("authUsers", "toor")]],
  ["overflow", longRow("authRoles"), [longRow("owner")]],
])("without checksums, table %s keeps only rows that a member can have written", (table, valid, invalid) => {
  for (const stored of [valid, ...invalid]) {
    const { state } = read({ [table]: [unverified(stored)], owner: [owner] });
    expect([[...state.rows()].length, state.hasLosses(table)]).toEqual(stored === valid ? [1, false] : [0, true]);
  }
});

test.each([
  [
    "no rows",
    {},
    {
      applied: { index: 0, term: 0 },
      compaction: { scheduled: 0, finished: 0 },
      isExact: true,
      isAuthEnabled: false,
      hasOwnCorruptAlarm: false,
    },
  ],
  [
    "intact positions",
    { meta: [index, term, scheduled, finished] },
    { applied: { index: 9, term: 2 }, compaction: { scheduled: 5, finished: 4 } },
  ],
  [
    "damaged positions",
    { meta: [index, finished].map(destroyed) },
    { applied: undefined, compaction: { scheduled: 0, finished: undefined }, isExact: true },
  ],
  ["a malformed row, which may have had any name", { meta: [row("other", "")] }, { applied: undefined }],
  ["a damaged lease", { lease: [destroyed(lease)] }, { lostLeases: [7n], isExact: true }],
  ["unknown leases", { lease: [row("short", "")] }, { lostLeases: [], isExact: false }],
  ["authentication on", { auth: [unverified(authOn)], authUsers: [root] }, { isAuthEnabled: true, mayHaveAuth: false }],
  ["authentication off", { auth: [authOff], authUsers: [root] }, { isAuthEnabled: false, mayHaveAuth: false }],
  ["authentication off without a checksum", { auth: [unverified(authOff)], authUsers: [root] }, { mayHaveAuth: true }],
  ["neither a checksum nor a root user", { auth: [unverified(authOff)] }, { mayHaveAuth: false }],
  ["authentication that was never on", { authUsers: [unverified(root)] }, { mayHaveAuth: false }],
  ["its own alarm", { alarm: [alarm(1n), alarm(2n)], owner: [owner] }, { hasOwnCorruptAlarm: true }],
  ["an alarm for all", { alarm: [alarm(0n)], owner: [owner] }, { hasOwnCorruptAlarm: true }],
  ["an alarm and no owner", { alarm: [alarm(2n)] }, { hasOwnCorruptAlarm: true }],
  ["other alarms", { alarm: [alarm(1n, AlarmType.NOSPACE), alarm(2n)], owner: [owner] }, { hasOwnCorruptAlarm: false }],
])("the state of a database with %s", (_, tables, expected) => {
  expect(read(tables).state).toMatchObject(expected);
});

test.each(["alarm", "auth", "authRoles", "authUsers", "overflow", "lease"])(
  "a gap in table %s puts every request in doubt, and its remains are dropped",
  (table) => {
    const { state, kinds } = read({ [table]: [gap([root], [root])] });
    expect([state.isExact, [...state.rows()], kinds()]).toEqual([false, [], "lost"]);
  },
);

test("a row beside a gap is salvaged and does not count as lost", () => {
  const { state } = read({ authUsers: [gap([row("alice", "")]), root] });
  expect([...state.rows()]).toEqual([["authUsers", root.key, root.value]]);
  expect(["alice", "root"].map((name) => state.isLost("authUsers", name))).toEqual([true, false]);
});

test.each([
  ["authUsers", [root, destroyed(row("operator", ""))], /^lost: user operator$/],
  ["authRoles", [unverified(destroyed(root))], /^lost: role root; the name may be wrong$/],
  ["lease", [{ ...lease, isUncertain: true }], /^uncertain: lease 7: /],
  ["owner", [gap([owner]), destroyed(owner), { ...owner, isUncertain: true }], /^$/],
])("the findings for table %s", (table, pieces, expected) => {
  expect(read({ [table]: pieces }).lines.join("\n")).toMatch(expected);
});
