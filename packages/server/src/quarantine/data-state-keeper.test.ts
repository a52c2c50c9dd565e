import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { retireOtherDatabases } from "../bootstrap/other-databases.js";
import { VersionComparison } from "../member/version-comparison.js";
import { reasonToAbstain, standingHeaders, standingIn } from "../peers/data-standing.js";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { createNodeEnv } from "../platform/env.js";
import { currentDatabase, switchDatabase } from "../storage/backend/directory.js";
import { sharersMax, unconfirmedRecord } from "../storage/data-record.js";
import { MemoryDisk } from "../storage/memory/memory-disk.js";
import { type DataAction, permits, type Standing } from "./data-state.js";
import { DataStateKeeper, loadRecordedDatabase } from "./data-state-keeper.js";

const env = { ...createNodeEnv({ logLevel: "error" }), logger: { log: () => {} } };
const outvoted = { kind: "outvoted", text: "it differs" } as const;
const unconfirmed: Standing = { state: "unconfirmed", sharesVoteWith: ["c"], keepsOtherVersion: false };
const confirmed: Standing = { state: "confirmed", sharesVoteWith: [], keepsOtherVersion: false };

let member: string;
let data: DataStateKeeper;
let databases: number;

beforeEach(async () => {
  member = mkdtempSync(`${tmpdir()}/etcd-state-`);
  databases = 0;
  await switchDatabase(env.disk, member, newDirectory());
  data = new DataStateKeeper(env, member, await loadLive());
});

afterEach(async () => {
  await data.stop();
  rmSync(member, { recursive: true });
});

const loadLive = async () => loadRecordedDatabase(env, (await currentDatabase(env.disk, member))!);

function newDirectory(): string {
  const directory = `${member}/lmdb-${++databases}`;
  mkdirSync(directory);
  return directory;
}

async function restart(): Promise<void> {
  await data.settled();
  data = new DataStateKeeper(env, member, await loadLive());
}

async function receive(standing: Standing | undefined): Promise<string> {
  const directory = newDirectory();
  await data.recordCopy(directory, { id: 0xbn, standing }, { hasKeys: true });
  return directory;
}

async function install(standing: Standing | undefined): Promise<void> {
  await switchDatabase(env.disk, member, await receive(standing));
  await data.loadReplacement();
  data.replaced();
  await data.releaseReplaced();
}

const kept = () => readdirSync(member).filter((name) => name.endsWith(".kept"));

test.each([
  ["confirmed", false, "serve lead vote sendCopy replaceOutvoted backUp"],
  ["unconfirmed", false, "serve lead vote sendCopy backUp"],
  ["damaged", false, ""],
  ["confirmed", true, "lead vote"],
  ["damaged", true, ""],
] as const)("%s data, alarmed: %s, may %j", (state, isAlarmed, expected) => {
  const actions: DataAction[] = ["serve", "lead", "vote", "sendCopy", "replaceOutvoted", "backUp"];
  expect(actions.filter((action) => permits(state, action, { isAlarmed })).join(" ")).toBe(expected);
});

test("a finding outlasts checks, restarts, a defragmentation and a copy that never became live", async () => {
  data.damaged({ kind: "checksum", text: "a row" });
  data.damaged(outvoted);
  data.damaged({ kind: "checksum", text: "another row" });
  data.confirm({ isIndependent: true });
  data.doubt();
  const directory = newDirectory();
  await data.moveTo(directory, () => switchDatabase(env.disk, member, directory));
  await receive(confirmed);
  await restart();
  expect(data).toMatchObject({ state: "damaged", finding: outvoted });
  await install(confirmed);
  await restart();
  expect(data).toMatchObject({ state: "confirmed", finding: undefined });
});

test("a version that differs from the snapshot which replaces it is kept and reported", async () => {
  const own = Uint8Array.of(1, 2);
  const comparison = new VersionComparison(() => ({ getRecord: (main) => (main === 3 ? undefined : own) }), 4);
  const differsAfter = (main, ...bytes) => {
    comparison.add(main, 0, Uint8Array.from(bytes));
    return comparison.differs;
  };
  expect([differsAfter(2, 1, 2), differsAfter(3, 9), differsAfter(5, 9), differsAfter(4, 1, 3)]).toEqual([
    false,
    false,
    false,
    true,
  ]);
  const directory = newDirectory();
  await data.recordCopy(directory, { id: 0xbn, standing: unconfirmed }, { hasKeys: true, differs: true });
  await switchDatabase(env.disk, member, directory);
  await restart();
  expect(data.standing.keepsOtherVersion).toBe(true);
});

test("a finding made during a switch goes to the database that it is about", async () => {
  const directory = newDirectory();
  await data.moveTo(directory, async () => {
    data.damaged(outvoted);
    await switchDatabase(env.disk, member, directory);
  });
  await restart();
  expect(data.state).toBe("damaged");

  await install(confirmed);
  await switchDatabase(env.disk, member, await receive(confirmed));
  await data.loadReplacement();
  data.damaged(outvoted);
  await restart();
  expect(data.state).toBe("confirmed");
});

test("both ends of an unconfirmed copy remember it, until a check passes", async () => {
  await install(unconfirmed);
  expect(await data.copyingTo(0xdn)).toEqual({ ...unconfirmed, sharesVoteWith: ["c", "b", "d"] });
  await restart();
  expect(standingIn(standingHeaders(data.standing))?.sharesVoteWith).toEqual(["c", "b", "d"]);
  const quarantine = { data, may: () => true };
  expect(reasonToAbstain(quarantine, {})).toBe("unconfirmed copy");
  expect(reasonToAbstain(quarantine, standingHeaders(confirmed))).toBeUndefined();
  data.confirm({ isIndependent: true });
  expect(await data.copyingTo(0xen)).toEqual(confirmed);
  expect(reasonToAbstain(quarantine, {})).toBeUndefined();
});

test.each([
  ["confirmed data", confirmed, true, [], []],
  ["unconfirmed data, which another vote confirms", unconfirmed, true, ["lmdb-1.kept"], []],
  ["Go etcd's data, which are the only version", undefined, false, ["lmdb-1.kept"], ["lmdb-1.kept"]],
])("what two snapshots of %s keep", async (_name, standing, isIndependent, before, after) => {
  await install(standing);
  await install(standing);
  expect(kept()).toEqual(before);
  data.confirm({ isIndependent });
  await data.settled();
  expect(kept()).toEqual(after);
});

test("beside one Go member, only the database that the last snapshot replaced stays", async () => {
  for (let i = 0; i < 6; i++) {
    await install(undefined);
    data.confirm({ isIndependent: false });
  }
  expect(kept()).toEqual(["lmdb-6.kept"]);
});

test("a disputed database stays, and so does the dispute, until the operator removes it", async () => {
  data.doubt({ isDisputed: true });
  await install(unconfirmed);
  await restart();
  await data.forgetRemoved();
  expect(standingIn(standingHeaders(data.standing))?.keepsOtherVersion).toBe(true);
  expect(data.isDisputed).toBe(true);
  rmSync(`${member}/lmdb-1.kept`, { recursive: true });
  await data.forgetRemoved();
  expect(data.isDisputed).toBe(false);
});

test("a start after a crash sets the replaced database aside", async () => {
  const directory = await receive(unconfirmed);
  await switchDatabase(env.disk, member, directory);
  const live = { memberDirectory: member, directory, hadOwner: true, metadata: new Uint8Array(), lastIndex: 9 };
  await retireOtherDatabases(env, live);
  expect(kept()).toEqual(["lmdb-1.kept"]);
});

test("a record that cannot be written is written later, and one that cannot be read confirms nothing", async () => {
  rmSync(`${member}/lmdb-1`, { recursive: true });
  data.confirm({ isIndependent: true });
  await data.settled();
  mkdirSync(`${member}/lmdb-1`);
  await data.stop();
  expect(existsSync(`${member}/lmdb-1/STATE`)).toBe(true);
  writeFileSync(`${member}/lmdb-1/STATE`, '{"state":"confirmed"');
  await restart();
  expect(data.state).toBe("unconfirmed");
});

test("a record that the disk can neither read nor replace counts as unconfirmed, and is written later", async () => {
  const clock = new FakeClock();
  mkdirSync(`${member}/lmdb-1/STATE`);
  data = new DataStateKeeper({ ...env, clock }, member, await loadLive());
  expect(data.state).toBe("unconfirmed");
  data.damaged(outvoted);
  await data.settled();
  rmSync(`${member}/lmdb-1/STATE`, { recursive: true });
  await clock.advance(5000);
  await restart();
  expect(data.finding).toEqual(outvoted);
});

test("an obsolete database that cannot be removed does not keep the data from being confirmed", async () => {
  await install(unconfirmed);
  const remove = env.disk.remove.bind(env.disk);
  const spy = vi.spyOn(env.disk, "remove");
  spy.mockImplementation((path) => (path.endsWith(".kept") ? Promise.reject(new Error("EIO")) : remove(path)));
  data.confirm({ isIndependent: true });
  await restart().finally(() => spy.mockRestore());
  expect([data.state, kept()]).toEqual(["confirmed", ["lmdb-1.kept"]]);
});

const version = (number: number, differs = true) => ({ name: `lmdb-${number}`, differs });

/** The live database, lmdb-1, has these fields in its record. */
function startWith(record, ports = {}): void {
  const database = { directory: `${member}/lmdb-1`, record: { ...unconfirmedRecord, ...record } };
  data = new DataStateKeeper({ ...env, ...ports }, member, database);
}

test.each([
  ["drops a database without keys", {}, { hasKeys: false }, []],
  ["leaves a damaged database to the repair", { state: "damaged", finding: outvoted }, {}, []],
  ["keeps a database that shares its vote, if no other is kept", { sharesVoteWith: ["d"] }, {}, [1]],
  ["keeps a fourth database", { kept: [7, 8, 9].map((n) => version(n)) }, {}, [7, 8, 9, 1]],
  ["keeps no fifth database", { kept: [6, 7, 8, 9].map((n) => version(n)) }, {}, [6, 7, 8, 9]],
  [
    "of confirmed data ends an earlier dispute",
    { kept: [version(8), version(9, false)] },
    { standing: confirmed },
    [9],
  ],
])("a snapshot %s", async (_, record, { hasKeys = true, standing = unconfirmed }, expected) => {
  startWith(record);
  const directory = newDirectory();
  await data.recordCopy(directory, { id: 0xbn, standing }, { hasKeys });
  const copy = await loadRecordedDatabase(env, directory);
  expect(copy.record.kept.map(({ name }) => name)).toEqual(expected.map((number) => `lmdb-${number}`));
});

test("neither a later snapshot nor a confirmation removes a disputed database", async () => {
  for (let i = 0; i < 2; i++) {
    data.doubt({ isDisputed: true });
    await install(unconfirmed);
  }
  data.confirm({ isIndependent: true });
  await data.settled();
  expect(kept()).toEqual(["lmdb-1.kept", "lmdb-2.kept"]);
});

test("confirmed data are not disputed by the database that they have replaced", async () => {
  data.doubt({ isDisputed: true });
  await install(confirmed);
  expect([data.isDisputed, kept()]).toEqual([false, ["lmdb-1.kept"]]);
});

test("a dispute lasts while one of two versions is left, even if that is not yet set aside", async () => {
  startWith({ kept: [version(8), version(9)] });
  mkdirSync(`${member}/lmdb-9`);
  await data.forgetRemoved();
  expect(data.isDisputed).toBe(true);
});

test.each(["checksum", "outvoted"] as const)("the first of two findings of the kind %s stays", (kind) => {
  for (const text of ["first", "second"]) data.damaged({ kind, text });
  expect(data.finding?.text).toBe("first");
});

test("a listener is called for each new state and each replacement, until it unsubscribes", async () => {
  const seen: string[] = [];
  const unsubscribe = data.onChange(() => seen.push(`${data.state} ${data.replacements}`));
  data.confirm({ isIndependent: true });
  data.doubt();
  expect(data.state).toBe("unconfirmed");
  data.doubt({ isDisputed: true });
  await install(unconfirmed);
  unsubscribe();
  data.damaged(outvoted);
  expect(seen).toEqual(["confirmed 0", "unconfirmed 0", "unconfirmed 1"]);
});

test("the record is not written again without a change, nor after the stop", async () => {
  data.doubt({ isDisputed: true });
  await data.settled();
  rmSync(`${member}/lmdb-1/STATE`);
  data.doubt({ isDisputed: true });
  await data.stop();
  data.damaged(outvoted);
  await data.settled();
  expect(existsSync(`${member}/lmdb-1/STATE`)).toBe(false);
});

test("a write that fails during the stop leaves no timer", async () => {
  const clock = { setTimer: vi.fn() };
  startWith({}, { clock });
  rmSync(`${member}/lmdb-1`, { recursive: true });
  data.damaged(outvoted);
  await data.stop();
  expect(clock.setTimer).not.toHaveBeenCalled();
});

test("a placeholder is neither kept nor recorded", async () => {
  const logger = { log: vi.fn() };
  data = new DataStateKeeper({ ...env, logger }, member, { directory: undefined, record: unconfirmedRecord });
  data.doubt({ isDisputed: true });
  await install(unconfirmed);
  expect([data.standing.sharesVoteWith, data.isDisputed, logger.log.mock.calls]).toEqual([["c", "b"], false, []]);
});

test("a full list of shared votes drops its oldest member", async () => {
  const sharesVoteWith = Array.from({ length: sharersMax }, (_, i) => `${i + 1}`);
  startWith({ sharesVoteWith });
  expect((await data.copyingTo(0xdn)).sharesVoteWith).toEqual([...sharesVoteWith.slice(1), "d"]);
});

test("an error that is not the disk's does not count as an unreadable record", async () => {
  const disk = { readFile: () => Promise.reject(new Error("a bug")) };
  await expect(loadRecordedDatabase({ ...env, disk }, member)).rejects.toThrow("a bug");
});

test("a write that ends after its database was replaced does not make the new record be written again", async () => {
  const renamed = [];
  const disk = new MemoryDisk({ forgets: () => false });
  await switchDatabase(disk, "member", "member/lmdb-2");
  const keeper = new DataStateKeeper({ ...env, disk }, "member", {
    directory: "member/lmdb-1",
    record: unconfirmedRecord,
  });
  await keeper.loadReplacement();
  disk.rename = async (_, path) => {
    if (renamed.push(path) === 1) keeper.replaced();
  };
  keeper.doubt({ isDisputed: true });
  keeper.damaged(outvoted);
  await keeper.settled();
  expect(renamed).toEqual(["member/lmdb-1/STATE"]);
});
