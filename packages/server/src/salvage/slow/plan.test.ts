/** Which directory a salvage starts from, and that it reports whatever does not agree with the result. */

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { bytesFromLatin1 as bytes } from "@etcd-ts/api";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { DiskError } from "../../env.js";
import { unconfirmedRecord, writeDataRecord } from "../../storage/data-record.js";
import { env, flipAt, salvaged, writeDirectory } from "../testing/directories.js";

const parent = mkdtempSync(`${tmpdir()}/etcd-salvage-`);
afterAll(() => rmSync(parent, { recursive: true }));
let count = 100;
const directory = (requests, options?) => writeDirectory(`${parent}/${count++}`, requests, options);

const put = (key, value) => ({ put: { key: bytes(key), value: bytes(value) } });
const early = [put("a", "the old value"), put("gone", "v")];
const all = [
  ...early,
  put("a", "new"),
  { deleteRange: { key: bytes("gone") } },
  { authUserAdd: { name: "root", hashedPassword: btoa("hash") } },
  { authRoleAdd: { name: "root" } },
  { authUserGrantRole: { user: "root", role: "root" } },
  { authEnable: {} },
];
const mayLackWrites = expect.stringMatching(/^lost: possibly the latest writes/);

function withoutLog(dataDir) {
  rmSync(`${dataDir}/member/wal`, { recursive: true });
  return dataDir;
}

function withFlipInLog(dataDir) {
  const [name] = readdirSync(`${dataDir}/member/wal`).filter((file) => file.endsWith(".wal"));
  const path = `${dataDir}/member/wal/${name}`;
  writeFileSync(path, readFileSync(path, "latin1").replace("the old", "the olD"), "latin1");
  return dataDir;
}

const record = (dataDir, fields) =>
  writeDataRecord(env.disk, `${dataDir}/member/lmdb-1`, { ...unconfirmedRecord, ...fields });

describe("a member that was stopped early", () => {
  test("does not decide, in any order, although only its log is whole", async () => {
    const dataDirs = [await directory(early), withFlipInLog(await directory(all)), withFlipInLog(await directory(all))];
    const outcome = await salvaged(dataDirs);
    expect([outcome.values, outcome.isAuthEnabled, outcome.lines[0]]).toEqual([{ a: "new" }, true, mayLackWrites]);
    expect(await salvaged(dataDirs.toReversed())).toEqual(outcome);
  });

  test("does not vouch for the end of the others' logs", async () => {
    const others = withoutLog(await directory(all, { applied: 2 }));
    expect((await salvaged([await directory(early), others])).lines).toEqual([mayLackWrites]);
  });

  test("does not win with entries that a later leader has replaced", async () => {
    const deposed = await directory([...early, ...Array(10).fill(put("a", "stale"))], { applied: 2, commit: 2 });
    const later = withoutLog(await directory(all, { secondTermFrom: 3 }));
    expect((await salvaged([deposed, later])).values).toEqual({ a: "new" });
  });

  test("is used if the newer one is outvoted, whose later changes are listed", async () => {
    const outvoted = withoutLog(await directory(all));
    await record(outvoted, { state: "damaged", finding: { kind: "outvoted", text: "" } });
    const outcome = await salvaged([outvoted, await directory(early)], { rootPassword: bytes("secret") });
    expect([outcome.values, outcome.isAuthEnabled]).toEqual([{ a: "the old value", gone: "v" }, true]);
    expect(outcome.lines.join("\n")).toMatch(
      /lost: the writes from index 3 to 8.*uncertain: key "a".*uncertain: key "gone"/s,
    );
  });

  test("does not win against later revisions whose applied index is lost", async () => {
    const later = withoutLog(await directory(all, { format: 1 }));
    flipAt(later, "consistent_index", 20, 0x5a);
    expect((await salvaged([await directory(early), later])).values).toEqual({ a: "new" });
  });

  test("agrees with one that has compacted since", async () => {
    const compacted = await directory([...all, { compaction: { revision: 5 } }]);
    expect(await salvaged([await directory(early), compacted])).toMatchObject({ keys: 1, lines: [] });
  });

  test("stands in, with the log, for a newer database whose rows it cannot replace", async () => {
    const later = await directory(
      [...all, put("b", "first of two"), put("c", "second of two"), { compaction: { revision: 5 } }],
      { format: 1, purged: early.length },
    );
    flipAt(later, " of two", 1, 0x5a);
    const { values, lines } = await salvaged([later, await directory(early)]);
    expect([values, lines]).toEqual([{ a: "new", b: "first of two", c: "second of two" }, []]);
  });
});

test("damage in an early segment does not hide the entries of a later one", async () => {
  const requests = [...early, put("large", "x".repeat(1 << 20)), put("a", "second"), put("a", "third")];
  const later = withFlipInLog(await directory(requests, { applied: 4, secondWriteFrom: 4 }));
  expect((await salvaged([await directory(early), later])).values.a).toBe("third");
});

test("a learner cannot know of the latest writes, unless a voter's directory is given too", async () => {
  const learner = await directory(early, { nodeId: 2n, learners: [2n] });
  const voter = await directory(early, { learners: [2n] });
  expect((await salvaged([learner])).lines).toEqual([
    expect.stringMatching(/^warning: .*latest writes may be missing/),
  ]);
  expect((await salvaged([learner, voter])).lines).toEqual([]);
});

test("only a majority of the voters can know of the latest writes", async () => {
  const members = { voters: [1n, 2n, 3n], learners: [4n] };
  const [lagging, other, learner] = [
    await directory(early, members),
    await directory(all, { ...members, nodeId: 2n }),
    await directory(early, { ...members, nodeId: 4n }),
  ];
  const warning = expect.stringMatching(/^warning: .* 1 of 3 voters.*latest writes may be missing/);
  for (const dataDirs of [[lagging], [lagging, lagging], [lagging, learner]])
    expect((await salvaged(dataDirs)).lines).toEqual([warning]);
  expect(await salvaged([lagging, other])).toMatchObject({ values: { a: "new" }, lines: [] });
});

test("voters that only the log has added count too", async () => {
  const dataDir = await directory(early, { founders: founders("a", "b", "c"), applied: 0 });
  expect((await salvaged([dataDir])).lines).toEqual([expect.stringContaining("1 of 3 voters")]);
});

const founders = (...names) => names.map((name, at) => ({ id: BigInt(at + 1), json: `{"name":"${name}"}` }));

test("founders that gave each other different names have one history", async () => {
  const dataDirs = [
    await directory(early, { founders: founders("a", "0", "1"), secondTermFrom: 4 }),
    await directory(all, { founders: founders("0", "b", "1"), secondTermFrom: 4 }),
    await directory(all, { founders: founders("0", "1", "c"), secondTermFrom: 4 }),
  ];
  expect(await salvaged(dataDirs)).toMatchObject({ values: { a: "new" }, lines: [] });
});

describe("the operator chooses between histories", () => {
  test.each([
    ["other founders", early, founders("a", "b").toReversed()],
    ["the same founders and other writes", [put("b", "v")], founders("c", "d")],
  ])("with %s", async (_, requests, others) => {
    const one = await directory(early, { founders: founders("a", "b"), secondTermFrom: 3 });
    const other = await directory(requests, { founders: others, secondTermFrom: 3 });
    await expect(salvaged([one, other])).rejects.toThrow("their logs differ");
  });

  test("that have committed entries of different terms", async () => {
    const forced = await directory([...early, put("b", "forced")], { secondTermFrom: 3, applied: 2 });
    await expect(salvaged([await directory(all), forced])).rejects.toThrow("they have committed different entries");
  });

  test.each([
    ["a value", [...early, put("a", "other")], "the row of revision 4.0 differs"],
    ["a deletion", all.with(3, { deleteRange: { key: bytes("none") } }), "has the row of revision 5.0"],
    ["a password", all.with(4, { authUserAdd: { name: "root", hashedPassword: btoa("x") } }), '"authUsers" differs'],
    ["authentication", all.with(7, { authDisable: {} }), "authentication is on in only one"],
  ])("whose databases differ in %s", async (_, requests, reason) => {
    await expect(salvaged([await directory(all), withoutLog(await directory(requests))])).rejects.toThrow(reason);
  });
});

test.each([
  [{ isDisputed: true }, "no version had a majority"],
  [{ kept: [{ name: "lmdb-0", differs: true }] }, "whose data differ"],
  [{ state: "damaged", finding: { kind: "checksum", text: "a row" } }, "has recorded damage: a row"],
  [{ state: "garbled" }, "STATE cannot be read"],
])("the state record %j is reported", async (fields, warning) => {
  const dataDir = await directory(all);
  await record(dataDir, fields);
  expect((await salvaged([dataDir])).lines).toEqual([expect.stringContaining(warning)]);
});

test.each([
  ["STATE", "readFile"],
  ["CURRENT", "readFile"],
  ["RECEIVED", "readFile"],
  ["LOCK", "exists"],
])("an intact database is used although %s gives EIO", async (name, method) => {
  const dataDir = await directory(all);
  const original = env.disk[method].bind(env.disk);
  const failing = (path) => (path.endsWith(name) ? Promise.reject(new DiskError("read", path, "EIO")) : original(path));
  const spy = vi.spyOn(env.disk, method).mockImplementation(failing);
  onTestFinished(() => spy.mockRestore());
  const { values, lines } = await salvaged([dataDir]);
  expect([values, lines]).toEqual([{ a: "new" }, [expect.stringMatching(`^warning: .*${name}`)]]);
});

test("neither a newer format nor one of two databases is taken on a guess", async () => {
  const dataDir = await directory(early);
  writeFileSync(`${dataDir}/member/CURRENT`, "lmdb-1 3\n");
  await expect(salvaged([dataDir])).rejects.toThrow("no database can be read");
  rmSync(`${dataDir}/member/CURRENT`);
  mkdirSync(`${dataDir}/member/lmdb-2`);
  await expect(salvaged([dataDir])).rejects.toThrow("no database can be read");
});
