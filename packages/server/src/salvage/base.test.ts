/** The steps from the plan to the report of the keys, on rows and logs in memory. slow/ has the tests with real files. */

import { bytesFromLatin1 as bytes, messageBytes } from "@etcd-ts/api";
import { decodeUser } from "@etcd-ts/api/authpb";
import { AlarmType, encodeAlarmMember, encodeMetadata, sizeAlarmMember, sizeMetadata } from "@etcd-ts/api/etcdserverpb";
import { encodeLeaseRow, encodeRevisionKey, leaseRowKey } from "@etcd-ts/store";
import { StoreFixture } from "@etcd-ts/store/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { DiskError } from "../env.js";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { replaceFile } from "../storage/backend/directory.js";
import { open, Store } from "../storage/blocks/testing/block-fixture.js";
import { Checkpointer, checkpointLimits } from "../storage/checkpoint/checkpointer.js";
import { MemoryDisk } from "../storage/memory/memory-disk.js";
import { chooseBase } from "./base.js";
import { bump, reportLaterRows, settleAuth, settleKeys } from "./finish.js";
import { LogTail } from "./log-tail.js";
import { plan } from "./plan.js";
import { finishCompactions, rebuild } from "./rebuild.js";
import { replay } from "./replay.js";
import { configOf, env as nodeEnv } from "./testing/directories.js";
import { del, put } from "./testing/requests.js";
import {
  collector,
  damaged,
  deletionRow,
  destroyed,
  entriesOf,
  gap,
  putRow,
  row,
  storedRows,
  unverified,
} from "./testing/rows.js";

const [a, b, c] = [putRow("a", 2), putRow("b", 3), putRow("c", 4)];
const puts = [..."abc"].map((key) => put(key, "value"));
const number = (name, value) => row(name, new Uint8Array(8).with(7, value));
const defaults = configOf("data");

/**
 * The directories are named d0, d1 and so on. By default, each database has applied the three `puts`, and its log is empty.
 * With `logFrom`, the log has the entries from that index on.
 */
async function salvageOf(directories, { laterRuns = [], ...ports } = {}) {
  const logs = new Map();
  const sources = directories.map(({ index = 3, requests = puts, logFrom, log, source, ...tables }, i) => {
    const entries = entriesOf(requests)
      .map((entry) => ({ ...entry, term: 2 }))
      .filter((entry) => entry.index >= logFrom);
    const mark = { index: entries.length > 0 ? logFrom - 1 : index, term: 2 };
    logs.set(
      `d${i}/member/wal`,
      Object.assign(new LogTail(), { entries, mark, commitIndex: (entries.at(-1) ?? mark).index }, log),
    );
    const rows = storedRows({
      key: [a, b, c].slice(0, index),
      meta: [number("consistent_index", index), number("term", 2)],
      ...tables,
    });
    return {
      name: `d${i}`,
      config: { ...defaults, dataDir: `d${i}` },
      rows,
      drawbacks: [],
      isOutvoted: false,
      ...source,
    };
  });
  const read = vi
    .spyOn(LogTail, "read")
    .mockImplementation(async (_, directory) => [logs.get(directory), ...laterRuns]);
  onTestFinished(() => read.mockRestore());
  const disk = { list: async () => [], makeDirectory() {}, remove() {} };
  const env = { ...nodeEnv, clock: new FakeClock(), disk, openDatabase: () => open(new Store()), ...ports };
  const { lines, report } = collector();
  const planned = await plan(
    env,
    sources.map(({ config }) => config),
    sources,
    report,
  );
  const base = await chooseBase(env, planned, "scratch", report);
  return { env, read, planned, ...base, lines: lines.filter((line) => !line.includes("the member list is lost")) };
}

const outvoted = { source: { isOutvoted: true } };
const warned = { source: { drawbacks: ["a drawback"] } };
const lostIndex = { meta: [destroyed(number("consistent_index", 3))] };
const alarm = [
  row(messageBytes({ size: sizeAlarmMember, encode: encodeAlarmMember }, { alarm: AlarmType.CORRUPT }), ""),
];
const recorded = { source: { recorded: { kind: "checksum", text: "a bad row" } } };
const noChecksums = { cluster: [unverified(row("clusterVersion", "3.6.0"))] };
const leaseRow = (id) => row(leaseRowKey(id), encodeLeaseRow({ id, ttl: 5, remainingTtl: 0 }));
const lease = leaseRow(1n);
const root = row("root", "\x0a\x04root");
/** No other directory has the rows of this gap. */
const withGap = { key: [a, gap([b, putRow("x", 9)])] };

test.each([
  ["is not outvoted", { index: 2 }, outvoted],
  ["leads further", warned, { index: 2 }],
  ["has no warning, and a log to catch up", { index: 2, logFrom: 3 }, warned],
  ["is newer", {}, { index: 2, logFrom: 3 }],
  ["has no CORRUPT alarm", {}, { alarm }],
  ["has an alarm only for its recorded damage", { alarm, ...recorded }, warned],
  ["has lost its index, but has later revisions", lostIndex, { index: 2 }],
  ["reaches the revisions of one without an index", { index: 2, logFrom: 3 }, lostIndex],
  ["is older than an outvoted one without an index", { index: 0, ...warned }, { ...lostIndex, ...outvoted }],
  ["knows which keys it has lost", { key: [a, damaged(b), damaged(c)], ...warned }, withGap],
  ["has lost no lease", warned, { lease: [destroyed(lease)] }],
  ["has lost no user", warned, { authUsers: [destroyed(root)] }],
  ["has lost as much, and has no warning", withGap, { ...withGap, ...warned }],
  ["has lost rows, but leads further", withGap, { index: 2 }],
  ["has lost rows, but is not outvoted", withGap, outvoted],
  ["has lost rows, but has checksums", withGap, { ...noChecksums, ...warned }],
  ["has lost rows, if the other does not agree", { key: [a, destroyed(putRow("x", 3)), c] }, warned],
  ["has lost rows, if neither has an index", { ...withGap, ...lostIndex }, { key: [a], ...lostIndex, ...warned }],
  ["gets its lost index from the other", lostIndex, warned],
  [
    "needs a correction, but loses nothing",
    { key: [damaged(a, "v", "w"), b, c], ...warned },
    { authUsers: [destroyed(root)] },
  ],
])("the base is the database that %s", async (_, better, worse) => {
  expect((await salvageOf([better, worse])).start.source.name).toBe("d0");
  expect((await salvageOf([worse, better])).start.source.name).toBe("d1");
});

test("databases that contradict each other within the best one's gap are refused", async () => {
  await expect(salvageOf([withGap, {}, { key: [a, putRow("x", 3), c] }])).rejects.toThrow("different histories");
});

const damagedB = { key: [a, damaged(b), c] };
const secondB = putRow("b", 4, { created: 3, version: 2 });
const olderWithCompaction = {
  index: 1,
  logFrom: 2,
  requests: [puts[0], puts[1], puts[1], { compaction: { revision: 4 } }],
};
const compacting = (finished, lostRows) => ({
  index: 4,
  key: [gap(lostRows)],
  meta: [
    number("consistent_index", 4),
    row("finishedCompactRev", encodeRevisionKey(finished, 0)),
    row("scheduledCompactRev", encodeRevisionKey(4, 0)),
    number("term", 2),
  ],
});
const lastLost = { key: [a, b, gap([c])] };

test.each([
  ["another database", [damagedB, {}], "", ""],
  ["an outvoted database", [damagedB, outvoted], "", "b"],
  ["nowhere", [damagedB], "b", ""],
  ["a whole log", [{ ...damagedB, logFrom: 1 }], "", ""],
  ["a part of the log", [{ ...damagedB, logFrom: 2 }], "", "b"],
  ["the log of a restored cluster", [{ ...damagedB, logFrom: 1, log: { isRestored: true } }], "", "b"],
  ["no log, for lack of checksums", [{ ...damagedB, ...noChecksums, logFrom: 1 }], "b", ""],
  [
    "the applied part of a log",
    [{ key: [gap([a, b, c])], logFrom: 1, requests: [...puts, del("a"), { compaction: { revision: 5 } }] }],
    "",
    "",
  ],
  ["a log that begins before their gap", [{ ...lastLost, logFrom: 2 }], "", "c"],
  ["an older database and its log", [{ key: [gap([a, b, c])] }, { index: 2, logFrom: 3 }], "", ""],
  ["an outvoted database and its log", [lastLost, { index: 2, logFrom: 3, ...outvoted }], "", "c"],
  ["a damaged database and its log", [lastLost, { index: 2, logFrom: 3, authUsers: [destroyed(root)] }], "", "c"],
  [
    "a log that begins well before their gap",
    [{ ...lastLost, index: 4, requests: [del("x"), ...puts], logFrom: 2 }],
    "",
    "c",
  ],
  ["an older database that finishes a compaction", [compacting(4, [a, secondB]), olderWithCompaction], "", ""],
  [
    "an older database that leaves a compaction unfinished",
    [compacting(0, [a, b, secondB]), olderWithCompaction],
    "",
    "",
  ],
])("rows that come from %s", async (_, directories, lost, uncertain) => {
  const {
    start,
    surveyed: { keys },
  } = await salvageOf(directories);
  const names = [keys.lost, keys.uncertain].map((map) => [...map.keys()].join());
  expect([start.source.name, keys.doubt, ...names]).toEqual(["d0", undefined, lost, uncertain]);
});

test("a whole log brings back a lease, and the rows that a compaction has left", async () => {
  const requests = [{ leaseGrant: { id: 1n, ttl: 5 } }, puts[0], puts[1], puts[1], { compaction: { revision: 4 } }];
  const key = [gap([a, secondB])];
  const { surveyed } = await salvageOf([{ index: 5, requests, logFrom: 1, key, lease: [gap([lease])] }]);
  expect(surveyed.rows.hasLosses).toBe(false);
});

test("a part of the log is applied from the last intact put before the gap, with today's leases", async () => {
  const requests = [puts[0], puts[1], del("a"), put("b", "other"), put("c", "value", { lease: 7n })];
  const lost = [putRow("b", 5, { created: 3, version: 2, value: "other" }), putRow("c", 6, { lease: 7n })];
  const key = [a, b, deletionRow("a", 4), gap(lost)];
  const { surveyed } = await salvageOf([{ index: 5, requests, logFrom: 2, key, lease: [leaseRow(7n)] }]);
  expect([...surveyed.keys.uncertain.keys()]).toEqual(["b", "c"]);
});

test("a damaged put before a gap is not where the log is applied from", async () => {
  const requests = [del("x"), ...puts];
  const { surveyed } = await salvageOf([{ index: 4, requests, logFrom: 2, key: [a, destroyed(b), gap([c])] }]);
  expect([...surveyed.keys.uncertain.keys()]).toEqual(["b", "c"]);
});

test("a restored cluster's log stays uncertain if damage has divided it", async () => {
  const { surveyed } = await salvageOf([{ ...damagedB, logFrom: 1, log: { isRestored: true } }], {
    laterRuns: [new LogTail()],
  });
  expect([...surveyed.keys.uncertain.keys()]).toEqual(["b"]);
});

test("a database without uncertain rows takes the place of one that has some", async () => {
  const older = { index: 2, logFrom: 3, authUsers: [destroyed(root)] };
  const newer = { ...lastLost, authUsers: older.authUsers };
  expect((await salvageOf([newer, older])).start.source.name).toBe("d1");
});

test("without losses, the logs are read once from the oldest database on, and nothing is applied again", async () => {
  const openDatabase = vi.fn();
  const { read } = await salvageOf([{ logFrom: 1 }, { index: 2 }], { openDatabase });
  expect([read.mock.calls.map(([, , index]) => index), openDatabase.mock.calls]).toEqual([[2, 2], []]);
});

const hex = (value) => value.toString(16).padStart(16, "0");

test.each([
  ["has 20 segments", async () => Array.from({ length: 20 }, (_, i) => `${hex(i)}-${hex(10 * i)}.wal`), 40],
  ["cannot be listed", () => Promise.reject(new DiskError("list", "wal", "EIO")), 0],
])("the last 16 segments are searched of a log that %s", async (_, list, index) => {
  const { read } = await salvageOf([damagedB], { disk: { list } });
  expect(read.mock.lastCall[2]).toBe(index);
});

test("databases of different clusters are refused, even if their logs name none", async () => {
  const ownerOf = (clusterId) => ({
    owner: [row("wal_metadata", messageBytes({ size: sizeMetadata, encode: encodeMetadata }, { clusterId }))],
  });
  await expect(salvageOf([ownerOf(1n), ownerOf(2n)])).rejects.toThrow("d1 is of cluster 2");
});

test("a log is applied only in the scratch directory, until nothing is lost, and its database is closed", async () => {
  for (const directories of [[{ ...lastLost, logFrom: 1 }], [lastLost, { index: 2, logFrom: 3 }]]) {
    const store = Object.assign(new Store(), { close: vi.fn() });
    const openDatabase = vi.fn(() => open(store));
    await salvageOf(directories, { openDatabase });
    expect(openDatabase.mock.calls).toEqual([[expect.stringMatching(/^scratch\/./)]]);
    expect(store.close).toHaveBeenCalled();
  }
});

test("an older database and its log bring back a lease", async () => {
  const older = {
    index: 2,
    logFrom: 3,
    lease: [leaseRow(2n)],
  };
  const requests = [puts[0], puts[1], { leaseGrant: { id: 1n, ttl: 5 } }];
  const { start, surveyed } = await salvageOf([
    { key: [a, b], lease: [gap([lease, ...older.lease])] },
    { ...older, requests },
  ]);
  expect([start.source.name, surveyed.rows.hasLosses]).toEqual(["d0", false]);
});

test("the index checkpoint names a destroyed row", async () => {
  const [store, clock, disk] = [new StoreFixture(), new FakeClock(), new MemoryDisk({ forgets: () => false })];
  const owner = row("wal_metadata", "");
  await disk.makeDirectory("d0/member");
  await replaceFile(disk, "d0/member", "CURRENT", "lmdb-1\n");
  const commit = async () => store.backend.commit();
  const backend = Object.assign(store.backend, { dataBytes: () => 0, whenDurable: commit, flush: commit });
  const checkpointer = new Checkpointer(
    {
      env: { ...nodeEnv, clock, disk },
      memberDirectory: "d0/member",
      owner: owner.value,
      limits: { ...checkpointLimits, revisionsMin: 1 },
    },
    { mvcc: store.mvcc, machine: store.machine, backend: () => backend, isUsable: () => true },
  );
  for (const key of "abc") store.put(key, "value");
  await checkpointer.stop();
  const { surveyed } = await salvageOf([{ index: 9, key: [a, destroyed(b), c], owner: [owner] }], { disk });
  expect([[...surveyed.keys.lost.keys()], surveyed.keys.doubt]).toEqual([["b"], undefined]);
});

test("a gap stays, with a warning, if the log cannot be applied again", async () => {
  const { surveyed, lines } = await salvageOf([{ ...lastLost, logFrom: 1 }], {
    openDatabase: () => Promise.reject(new Error("no space")),
  });
  expect([surveyed.keys.hasUnknownRows, lines[0]]).toEqual([
    true,
    "warning: the log of d0 could not be applied again: no space",
  ]);
});

test.each([
  ["an intact database", [{}], /^$/],
  [
    "drawbacks",
    [warned, warned],
    /^warning: d0: a drawback\nwarning: d1 is not the directory to start from: a drawback$/,
  ],
  ["rows without checksums", [noChecksums], /^warning: d0 has rows without checksums/],
  ["a lost index", [lostIndex], /^warning: d0: its applied index is lost/],
  [
    "a difference that damage explains",
    [{}, { key: [a, damaged(putRow("x", 3)), c] }],
    /^warning: d0 and d1 do not agree/,
  ],
  ["recorded damage that is not found", [recorded], /^warning: .* has recorded damage: a bad row$/],
  ["recorded damage beside an equal database", [recorded, {}], /^$/],
  ["recorded damage that is corrected", [{ ...recorded, key: [damaged(a, "v", "w")] }], /^recovered: .*$/],
  ["commits that no log has", [{ log: { commitIndex: 5 } }], /^lost: the writes from index 4 to 5/],
  ["a log that ends early", [{ log: { mark: { index: 2, term: 2 } } }], /^lost: possibly the latest writes/],
  ["a gap with remains", [{ key: [gap([a, b, c], [c])] }], /^lost: at least 2 rows/],
])("the findings for %s", async (_, directories, expected) => {
  expect((await salvageOf(directories)).lines.join("\n")).toMatch(expected);
});

test.each([
  ["follow the database", [{ index: 1, logFrom: 2 }], [2, 3], []],
  ["follow a gap in the log", [{ index: 1, logFrom: 3 }], [], [3]],
  [
    "may follow a lost index",
    [
      { index: 0, logFrom: 1, ...outvoted },
      { ...lostIndex, logFrom: 3 },
    ],
    [],
    [3],
  ],
])("entries that %s are applied or listed", async (_, directories, ...expected) => {
  const { start, planned } = await salvageOf(directories);
  expect([start.entries, planned.unapplied].map((entries) => entries.map(({ index }) => index))).toEqual(expected);
});

/** Rebuilds the first directory's database, applies `tail`, and settles the keys. */
async function rebuiltFrom(directories, tail = []) {
  const { env, surveyed, start } = await salvageOf(
    directories.map((each) => ({ ...each, requests: [...puts, ...tail], logFrom: 4 })),
  );
  const rebuilt = await rebuild(env, surveyed, "scratch");
  onTestFinished(() => rebuilt.backend.close());
  const { lines, report } = collector();
  await replay(rebuilt, start.entries, rebuilt.flaws, report);
  settleKeys(surveyed, rebuilt, report);
  const keys = [..."abc"].filter((key) => rebuilt.mvcc.view().locate(key) !== undefined).join("");
  return { env, surveyed, rebuilt, keys, subjects: lines.map((line) => line.match(/^\w+: [^:;]*/)[0]) };
}

const lostUpdate = (version) => ({ key: [a, b, damaged(putRow("a", 4, { created: 2, version }))] });
const leased = putRow("a", 2, { lease: 1n });
const revoke = { leaseRevoke: { id: 1n } };

test.each([
  ["a lost value", [lostUpdate(2)], [], "b", ["lost: key a"]],
  ["a lost value that is rewritten", [lostUpdate(2)], [puts[0]], "ab", []],
  ["a lost version that is continued", [lostUpdate(5)], [puts[0]], "ab", ["uncertain: key a"]],
  ["a doubtful name that is deleted", [damagedB], [del("b")], "ac", ["lost: an earlier value of key b"]],
  ["an unknown row", [{ key: [a, destroyed(b), c] }], [], "ac", ["uncertain: key a"]],
  ["an unknown row and a deletion", [{ key: [a, b, destroyed(c)] }], [del("a")], "b", ["uncertain: key b"]],
  ["the remains of a gap", [{ key: [a, gap([b, c], [c])] }], [], "ac", ["uncertain: key a", "uncertain: key c"]],
  ["an uncertain replacement", [damagedB, outvoted], [], "abc", ["uncertain: key b"]],
  [
    "a contradicted row without a checksum",
    [{ key: [unverified(a), b] }, { key: [putRow("x", 2), putRow("y", 3)], ...outvoted }],
    [],
    "ab",
    ["uncertain: key a"],
  ],
  ["a row that is ahead of its place", [{ key: [unverified(putRow("a", 9)), b] }], [], "b", ["uncertain: key b"]],
  [
    "a row that is behind its place",
    [{ key: [a, b, unverified(putRow("c", 2))] }],
    [],
    "ab",
    ["uncertain: key a", "uncertain: key b"],
  ],
  ["a missing lease", [{ key: [leased] }], [], "a", ["lost: the TTL of lease 1"]],
  ["an intact lease", [{ key: [leased], lease: [lease] }], [], "a", []],
  ["the end of an uncertain key's lease", [{ key: [leased, destroyed(b)] }], [revoke], "", ["uncertain: key a"]],
  [
    "an unknown row of the same transaction",
    [{ key: [a, destroyed(putRow("b", 2, { sub: 1 }))] }],
    [],
    "a",
    ["uncertain: key a"],
  ],
  [
    "an uncertain key with a lease that is rewritten",
    [{ key: [leased, destroyed(b)], lease: [lease] }],
    [puts[0]],
    "a",
    ["uncertain: key a"],
  ],
  ["a row with the next one's revision", [{ key: [unverified(putRow("a", 3)), b] }], [], "b", ["uncertain: key b"]],
  [
    "two rows that are ahead of their places",
    [{ key: [putRow("a", 9), putRow("c", 8), b].map(unverified) }],
    [],
    "b",
    ["uncertain: key b"],
  ],
  ["one uncertain key among others", [{ key: [a, { ...b, isUncertain: true }, c] }], [], "abc", ["uncertain: key b"]],
])("the keys and their findings after %s", async (_, directories, tail, ...expected) => {
  const { keys, subjects } = await rebuiltFrom(directories, tail);
  expect([keys, subjects]).toEqual(expected);
});

test("the result continues after a last deletion, compacted, bumped and without the CORRUPT alarm", async () => {
  const { surveyed, rebuilt } = await rebuiltFrom([{ key: [a, b, deletionRow("b", 4)], alarm }]);
  const { alarms, backend, machine } = rebuilt;
  expect(await bump(surveyed, rebuilt, (last) => last + 1000)).toBe(1004);
  const records = [];
  backend.scanRecords(0, 0, 2000, (main, _sub, isTombstone) => records.push([main, isTombstone]) > 0);
  expect(records).toEqual([
    [2, false],
    [1004, false],
  ]);
  expect(backend.get("meta", bytes("scheduledCompactRev"))).toEqual(encodeRevisionKey(1004, 0));
  expect([alarms.get(AlarmType.CORRUPT), machine.applied]).toMatchObject([[], { index: 4, term: 2 }]);
});

test("the later intact rows of another database make their keys uncertain", () => {
  const { lines, report } = collector();
  reportLaterRows({ name: "d1", rows: storedRows({ key: [a, b, damaged(c)] }) }, 2, report);
  expect(lines).toEqual(["uncertain: key b: d1 has a later change of it"]);
});

const authOn = row("authEnabled", "\x01");
/** The user root with the role root. */
const admin = row("root", "\x0a\x04root\x1a\x04root");

async function authOf(tables, options = {}) {
  const { surveyed, rebuilt } = await rebuiltFrom([tables]);
  const { kinds, report } = collector();
  const isOn = await settleAuth({ bcrypt: { hash: async () => "hash" } }, surveyed, rebuilt, options, report);
  const get = (table, key) => rebuilt.backend.get(table, bytes(key));
  expect(get("auth", "authEnabled")?.[0] === 1).toBe(isOn);
  return { isOn, findings: kinds(), get };
}

test.each([
  ["was off", { authUsers: [admin] }, {}, false, ""],
  ["was on", { auth: [authOn], authUsers: [admin] }, {}, true, ""],
  ["may have been turned on", { authUsers: [admin] }, { mayHaveAuth: true }, true, "uncertain"],
  ["has lost its setting", { auth: [destroyed(authOn)], authUsers: [admin] }, {}, true, "uncertain"],
  ["has lost its setting, but had no root", { auth: [destroyed(authOn)] }, {}, false, ""],
])("whether authentication that %s is on", async (_, tables, options, isOn, findings) => {
  const auth = await authOf(tables, options);
  expect(auth).toMatchObject({ isOn, findings });
  expect(auth.get("authRoles", "root")).toBeUndefined();
  expect(auth.get("auth", "authRevision")).toEqual(number("", 1).value);
});

test.each([
  ["is lost", destroyed(admin)],
  ["lacks its role", root],
])("a root that %s needs a new password, and earlier tokens end", async (_, user) => {
  const tables = {
    auth: [authOn, number("authRevision", 5)].map(destroyed),
    authUsers: [user],
    authRoles: [destroyed(root)],
  };
  await expect(authOf(tables)).rejects.toThrow("--root-password-file");
  const { get, findings } = await authOf(tables, { rootPassword: bytes("secret") });
  expect(decodeUser(get("authUsers", "root"))).toMatchObject({
    password: bytes("hash"),
    roles: ["root"],
    options: { noPassword: false },
  });
  expect([get("authRoles", "root"), findings]).toEqual([root.value, "uncertain warning"]);
  expect(Buffer.from(get("auth", "authRevision")).readBigUInt64BE()).toBeGreaterThan(2 ** 32);
});

test("a lost role root that the log has made again keeps its permissions", async () => {
  const { env, surveyed, rebuilt } = await rebuiltFrom([
    { auth: [authOn], authUsers: [admin], authRoles: [destroyed(root)] },
  ]);
  const withPermission = bytes("\x0a\x04root\x12\x03\x12\x01a");
  rebuilt.backend.put("authRoles", root.key, withPermission);
  await settleAuth(env, surveyed, rebuilt, {}, collector().report);
  expect(rebuilt.backend.get("authRoles", root.key)).toEqual(withPermission);
});

test("a rebuild that fails closes its database", async () => {
  const { env, surveyed } = await salvageOf([{}]);
  const database = Object.assign(await open(new Store()), {
    commit: () => Promise.reject(new Error("no space")),
    close: vi.fn(),
  });
  await expect(rebuild({ ...env, openDatabase: async () => database }, surveyed, "scratch")).rejects.toThrow(
    "no space",
  );
  expect(database.close).toHaveBeenCalled();
});

test("the member's quota does not make an entry after a lost row uncertain", async () => {
  const source = { config: { ...defaults, dataDir: "d0", quotaBackendBytes: 1 } };
  const grant = { leaseGrant: { id: 1n, ttl: 5 } };
  const { subjects } = await rebuiltFrom([{ source, key: [destroyed(a), b] }], [grant]);
  expect(subjects).toEqual([]);
});

test.each([true, false])(
  "a compaction waits between its steps if the database is congested (%s)",
  async (isCongested) => {
    const machine = { compactionStep: vi.fn().mockReturnValueOnce(true) };
    const backend = { isCongested, whenRelieved: vi.fn() };
    await finishCompactions({ machine, backend });
    expect([machine.compactionStep.mock.calls.length, backend.whenRelieved.mock.calls.length > 0]).toEqual([
      2,
      isCongested,
    ]);
  },
);
