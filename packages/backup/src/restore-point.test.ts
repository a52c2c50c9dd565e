/** Which files a restore takes (restoring.ts), and what it says when there are none. */

import { readFileSync, writeFileSync } from "node:fs";
import { decodeLeaseRow } from "@etcd-ts/store";
import { expect, onTestFinished, test, vi } from "vitest";
import { historiesOf } from "./catalogue.js";
import { filesIn } from "./directory.js";
import { EncryptedFileError, UnreadableFileError } from "./error.js";
import { OpenChain } from "./open-chain.js";
import { Repository } from "./repository.js";
import { eachRow, findRestorePoint, refusalToChoose } from "./restoring.js";
import { changes, directoryWith, full } from "./testing/backup-files.js";

const damaged = { isDamaged: true };
const allParts = ["auth", "leases", "alarms", "compaction"];
const unsure = (...parts) => ({ header: { uncertainties: [{ firstRevision: 4, endRevision: 5, parts }] } });
const chain = [full(3), changes(4, 5)];
/** The last file has changes but no new revision. */
const withLostEnd = [full(3), changes(4, 3, { index: 35, ...damaged })];

const find = (directory, { revision, second, history } = {}) =>
  findRestorePoint(directory, revision, { history, time: second && new Date(1000 * second) });

test.each([
  ["the last revision by default", chain, {}, [3, 5, []]],
  ["the newest chain with the revision", [...chain, full(5)], {}, [5, 5, []]],
  ["a chain that leads to the revision", [...chain, full(7)], { revision: 4 }, [3, 4, []]],
  ["the nearest later full backup", [full(3), full(5), full(7)], { revision: 4 }, [5, 4, ["leases", "alarms"]]],
  ["the first revision", chain, { revision: 1 }, [3, 1, ["leases", "alarms"]]],
  [
    "a later backup that is more exact",
    [full(3), changes(4, 5, unsure(...allParts)), full(7)],
    { revision: 4 },
    [7, 4, ["leases", "alarms"]],
  ],
  [
    "no later backup that is as exact",
    [full(3), changes(4, 5, unsure("auth", "leases")), full(7)],
    { revision: 4 },
    [3, 4, ["auth", "leases"]],
  ],
  ["an older chain in place of a damaged one", [...chain, full(5, damaged)], {}, [3, 5, []]],
  ["a named revision whose last changes are lost", withLostEnd, { revision: 3 }, [3, 3, allParts]],
  ["the state at a time", chain, { second: 30 }, [3, 3, []]],
  ["the state at a time in backup format 1", [full(3, { isFormat1: true })], { second: 30 }, [3, 3, []]],
])("a restore takes %s", async (_, files, choice, expected) => {
  const point = await find(await directoryWith(files), choice);
  expect([point.chain.full.last, point.revision, point.approximate]).toEqual(expected);
  const damage = files.filter(({ isDamaged }) => isDamaged).map(() => "is damaged");
  const warnings = [...damage, ...point.approximate.map(() => "approximate")];
  expect(point.warnings).toEqual(warnings.map((text) => expect.stringContaining(text)));
});

test.each([
  ["revision 0", chain, { revision: 0 }, /no backup of revision 0; the last is 5/],
  ["a future revision", chain, { revision: 6 }, /no backup of revision 6/],
  ["a fraction", chain, { revision: 3.5 }, /no backup of revision 3.5/],
  ["both a revision and a time", chain, { revision: 3, second: 30 }, /not both/],
  ["a time before the first backup", chain, { second: 1 }, /the earliest time [^;]*$/],
  [
    "a compacted revision",
    [full(5, { compacted: 5 })],
    { revision: 4 },
    /compacted.*; no earlier revision can be restored; the next full backup is of revision 5$/,
  ],
  ["damaged keys", [full(3), changes(4, 5, damaged)], {}, /damaged[^;]*; the last restorable revision is 3$/],
  ["keys behind a gap", [full(3), changes(5, 6)], {}, /missing[^;]*; the last restorable revision is 3$/],
  ["the latest state if its last changes are lost", withLostEnd, {}, /damaged[^;]*$/],
  ["a time whose last changes are lost", withLostEnd, { second: 35 }, /damaged/],
  ["a time after a damaged backup", [full(3, damaged)], { second: 99 }, /damaged/],
  ["changes without a full backup", [changes(4, 5)], {}, /missing.*no earlier revision/],
  ["keys behind damage and a gap", [full(3), changes(4, 5, damaged), changes(7, 8)], {}, /damaged.*missing/],
  [
    "damaged keys, and names no earlier gap",
    [changes(2, 2), full(3), changes(4, 5, damaged)],
    {},
    /damaged[^;]*; the last/,
  ],
])("a restore refuses %s", async (_, files, choice, message) => {
  await expect(find(await directoryWith(files), choice)).rejects.toThrow(message);
});

test.each([new EncryptedFileError("file", { hasIdentity: false }), new Error("out of memory")])(
  "an older chain does not stand in after the error %s",
  async (error) => {
    const open = vi.spyOn(OpenChain, "open").mockRejectedValueOnce(error);
    onTestFinished(() => open.mockRestore());
    await expect(find(await directoryWith([...chain, full(5)]))).rejects.toBe(error);
  },
);

test("a file whose proof contradicts its chain is not restored, but the revisions before it are", async () => {
  const check = vi.spyOn(OpenChain.prototype, "checkProof").mockImplementation(async ({ last }) => {
    if (last === 7) throw new UnreadableFileError("different clusters");
  });
  onTestFinished(() => check.mockRestore());
  const directory = await directoryWith([...chain, changes(6, 7)]);
  await expect(find(directory)).rejects.toThrow("different clusters");
  expect(await find(directory, { revision: 4 })).toMatchObject({ takenAt: new Date(50_000) });
  expect(await find(directory, { revision: 3 })).toMatchObject({ takenAt: new Date(30_000) });
});

test("a time between two backups gives the earlier state, and names the other candidates", async () => {
  const header = { timestamps: [{ timeMs: 50_000, position: { index: 50, revision: 5 } }] };
  expect(await find(await directoryWith([full(3), changes(4, 5, { header })]), { second: 40 })).toMatchObject({
    revision: 3,
    stateTime: new Date(30_000),
    candidateRevisions: { first: 3, last: 5 },
    warnings: [expect.stringContaining("the time is approximate")],
  });
});

const refusalOf = (directory) => Repository.use(directory, {}, refusalToChoose);

test("the operator has to choose between two unrelated histories", async () => {
  expect(await refusalOf(await directoryWith(chain))).toBeUndefined();
  expect(await refusalOf(await directoryWith([...chain, full(4, { history: "bbbbbbbb" })]))).toContain("bbbbbbbb");
});

test("a bug is not taken for a refusal to choose", async () => {
  const directory = await directoryWith([...chain, full(4, { history: "bbbbbbbb" })]);
  await Repository.use(directory, {}, async (repository) => {
    // Only the text of the refusal uses the location.
    const location = { toString: () => expect.unreachable("a bug") };
    vi.spyOn(repository.store, "location", "get").mockReturnValueOnce(location);
    await expect(refusalToChoose(repository)).rejects.toThrow("a bug");
  });
});

/** The `files` continue the history of `old`, which is in backup format 1. */
async function afterUpgrade(old, ...files) {
  const format1 = { ...old, isFormat1: true };
  const { history } = await find(await directoryWith([format1]));
  return directoryWith([format1, ...files.map((file) => ({ ...file, history: history.id }))]);
}

test("the operator has to choose a revision if backup format 1 has later keys than backup format 2", async () => {
  const directory = await afterUpgrade(full(7), full(5));
  expect(await refusalOf(directory)).toContain("choose one with --revision");
  await expect(find(directory)).rejects.toThrow("choose one with --revision");
  expect(await find(directory, { revision: 7 })).toMatchObject({ revision: 7 });
  expect(await find(directory, { second: 50 })).toMatchObject({ revision: 5 });
});

test("a later backup of a revision is approximate for a time in backup format 1", async () => {
  const directory = await afterUpgrade(full(3), full(3, { second: 90 }), {
    kind: "state",
    first: 4,
    last: 3,
    second: 90,
  });
  expect(await find(directory, { second: 30 })).toMatchObject({ revision: 3, approximate: allParts });
});

test("a restore points to the predecessor for an earlier state, and to the successor for a later one", async () => {
  const directory = await directoryWith([...chain, full(7, { history: "bbbbbbbb", compacted: 7 })]);
  await expect(find(directory, { history: "bbbbbbbb", revision: 4 })).rejects.toThrow(/of revision 7$/);
  writeFileSync(`${directory}/bbbbbbbb-succeeds-aaaaaaaa`, "");
  for (const choice of [{ revision: 4 }, { second: 30 }, { second: 60 }]) {
    await expect(find(directory, choice)).rejects.toThrow(/: --history=aaaaaaaa$/);
  }
  await expect(find(directory, { revision: 6 })).rejects.toThrow(/of revision 7$/);
  const warningsOf = async (choice) => (await find(directory, { history: "aaaaaaaa", ...choice })).warnings;
  expect(await warningsOf({})).toEqual([expect.stringContaining("history bbbbbbbb")]);
  expect([await warningsOf({ revision: 5 }), await warningsOf({ second: 50 })]).toEqual([[], []]);
});

test("each row is restored once, and a key's last lease gets 60 seconds if no backup has seen it", async () => {
  const puts = { 2: ["a", 1n], 3: ["b", 2n], 4: ["c", 3n], 5: ["c", 0n], 6: ["d", 4n] };
  const directory = await directoryWith([full(6, { puts, compacted: 2, leases: [{ id: 1n, ttl: 5 }] })]);
  const point = await find(directory, { revision: 5 });
  const rows = { key: [], lease: [], meta: [] };
  await eachRow(point, (bucket, _key, value) => void rows[bucket].push(value));
  expect([rows.key.length, rows.meta.length]).toEqual([4, 2]);
  expect(rows.lease.map((row) => decodeLeaseRow(row))).toMatchObject([
    { id: 1n, ttl: 5 },
    { id: 2n, ttl: 60 },
  ]);
  await expect(eachRow({ ...point, revision: 1 }, () => {})).rejects.toThrow("revision 1 is compacted");
});

test.each([
  [30, "--history=aaaaaaaa"],
  [50, "--history=aaaaaaaa or --history=bbbbbbbb"],
  [55, "--history=bbbbbbbb"],
  [65, "--history=bbbbbbbb"],
  [5, undefined],
])("for second %i, before its own history, a restore advises %s", async (second, advice) => {
  const others = [full(4, { history: "bbbbbbbb" }), full(6, { history: "bbbbbbbb" }), full(7, { history: "cccccccc" })];
  const { message } = await find(await directoryWith([...chain, ...others]), { history: "cccccccc", second }).catch(
    (error) => error,
  );
  expect(message.split("has the time: ")[1]).toBe(advice);
});

test("a revision of the history itself is not looked for in its predecessor", async () => {
  const directory = await directoryWith([...chain, full(4, { history: "bbbbbbbb", second: 90, ...damaged })]);
  writeFileSync(`${directory}/bbbbbbbb-succeeds-aaaaaaaa`, "");
  await expect(find(directory, { history: "bbbbbbbb" })).rejects.toThrow(/no earlier revision can be restored$/);
});

test("the latest state is dated by its last file, even if that has no new revision", async () => {
  expect((await find(await directoryWith([full(3), changes(4, 3, { index: 35 })]))).takenAt).toEqual(new Date(35_000));
});

test("a last backup to another key is left out, which makes only the last revision approximate", async () => {
  const plain = await filesIn(await directoryWith([...chain, full(5, { index: 55 })]));
  const files = plain.map((file) => {
    const stream = () => {
      if (file === plain.at(-1)) throw new EncryptedFileError(file.path, { hasIdentity: true });
      return [readFileSync(file.path)];
    };
    return { ...file, path: `${file.path}.age`, content: { expect() {}, stream, localPath: async () => file.path } };
  });
  const repository = {
    store: { get: () => [] },
    listing: async () => ({ histories: historiesOf(files), records: [] }),
  };
  const { approximate, warnings } = await find(repository);
  expect([approximate, warnings.length, warnings[0]]).toEqual([allParts, 5, expect.stringContaining("another key")]);
  expect((await find(repository, { revision: 4 })).approximate).toEqual([]);
});

test("a time in backup format 1 can be restored although the next backup is damaged", async () => {
  const directory = await afterUpgrade(full(3), full(5, damaged), { kind: "state", first: 4, last: 5 });
  expect(await find(directory, { second: 30 })).toMatchObject({ revision: 3, approximate: allParts });
});

test.each([
  ["on time", [false, false, false], undefined],
  ["late", [true, true, false], { first: 3, last: 5 }],
  ["late only after one that was on time", [false, true, true], undefined],
])("the revisions that a time may mean if the next ones were applied %s", async (_, lates, expected) => {
  const stamp = (second, revision, isLate) => ({
    timeMs: 1000 * second,
    position: { index: 10 * revision, revision },
    isLate,
  });
  const timestamps = [...lates.map((isLate, i) => stamp(55 + i, 4 + i, isLate)), stamp(60, 6)];
  const header = { journalId: 1n, firstTimestamp: stamp(1, 1), timestamps };
  const point = await find(await directoryWith([full(3), changes(4, 6, { header })]), { second: 40 });
  expect([point.revision, point.candidateRevisions]).toEqual([3, expected]);
});
