/** Backup directories in every format that was ever written. `scripts/keep-*backups.ts` make them. */

import { mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findRestorePoint, historiesIn, listBackups, Repository, takeBackup, verifyBackups } from "@etcd-ts/backup";
import { identityToRecipient } from "age-encryption";
import { afterEach, beforeEach, expect, test } from "vitest";
import { missingLeases, restoredStateOf, stateOf } from "../../../harness/backups/state.js";
import { Subject } from "../../../harness/backups/subject.js";
import { unpackData } from "../../../harness/data-files/kept-data.js";
import { readRetention } from "../../../packages/backup/src/records.js";

let root: string;
let directory: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "etcd-formats-"));
  directory = join(root, "backups");
});
afterEach(() => rmSync(root, { recursive: true }));

const unpack = (name) => unpackData(new URL(`../kept-backups/${name}.json.br`, import.meta.url).pathname, directory);

/** The approximate parts of each revision, after all other parts have been compared. */
async function approximations(states) {
  const found = [];
  for (const state of states) {
    const point = await findRestorePoint(directory, state.revision);
    const restored = await restoredStateOf(point);
    expect(restored).toEqual({
      ...state,
      ...Object.fromEntries(point.approximate.map((part) => [part, restored[part]])),
    });
    expect(missingLeases(restored)).toEqual([]);
    found.push(point.approximate.join());
  }
  return found;
}

test("format 2 restores every revision exactly", async () => {
  const states = unpack("format-2");
  expect(await approximations(states)).toEqual(Array(10).fill(""));
  expect(await verifyBackups(directory)).toMatchObject([{ problems: [], ranges: [{ format: 2 }, { format: 2 }] }]);
});

test.each(["format-2-encoded", "format-2-85653a8c", "format-2-proofs", "format-2-1.0.0", "format-2-keyed"])(
  "%s, encrypted and merged, restores exactly",
  async (fixture) => {
    const { identity, states } = unpack(fixture);
    const identityFile = join(root, "key");
    writeFileSync(identityFile, identity);
    const extensions = new Set(readdirSync(directory).flatMap((name) => /\.[dp]b.*/.exec(name) ?? []));
    expect(states).toHaveLength(9);
    expect([...extensions]).toEqual(expect.arrayContaining([".db.gz", ".pb.gz", ".pb.gz.age"]));
    await Repository.use(directory, { identityFile }, async (backups) => {
      expect(await verifyBackups(backups)).toMatchObject([{ problems: [] }]);
      for (const state of states) {
        const point = await findRestorePoint(backups, state.revision);
        expect([await restoredStateOf(point), point.approximate]).toEqual([state, []]);
      }
    });
  },
);

test("a store's record, and the proof beside its encrypted files, are read without a key", async () => {
  const { states } = unpack("format-2-proofs");
  await Repository.use(directory, {}, async (backups) => {
    const [{ id, newest }] = await backups.histories();
    const { proof } = await backups.headerOf(newest);
    expect([newest.path.slice(-4), proof.revision, proof.sample.length]).toEqual([".age", states.at(-1).revision, 4]);
    expect(await readRetention(backups.store, id)).toEqual({ keptMs: 0 });
  });
});

test("the retention that 1.0.0 has recorded is read", async () => {
  unpack("format-2-1.0.0");
  await Repository.use(directory, {}, async (backups) => {
    const [{ id }] = await backups.histories();
    expect(await readRetention(backups.store, id)).toEqual({ keptMs: 1e15 });
  });
});

test("a keyed proof can be checked only with its recipients", async () => {
  const { identity } = unpack("format-2-keyed");
  const proofFor = (recipients) =>
    Repository.use(directory, { recipients }, async (backups) => {
      const [{ newest }] = await backups.histories();
      return (await backups.headerOf(newest)).proof;
    });
  expect((await proofFor([await identityToRecipient(identity)])).sample).toHaveLength(4);
  expect(await proofFor([])).toBeUndefined();
});

test("format 1 restores the keys of every revision, and says what else is approximate", async () => {
  const states = unpack("format-1");
  const [before, after] = ["auth,leases,alarms", "auth,leases,alarms,compaction"];
  expect(await approximations(states)).toEqual([before, before, before, ...Array(7).fill(after)]);
  const [history] = await verifyBackups(directory);
  expect(history).toMatchObject({ clusterId: undefined, problems: [], ranges: [{ format: 1 }, { format: 1 }] });
  expect(history.ranges[0].uncertainties).toMatchObject([{ firstRevision: 1, endRevision: 9 }]);
});

test("a gap in format 1 is named", async () => {
  unpack("format-1");
  for (const name of readdirSync(directory)) {
    if (/changes-5-6|full-9|changes-10/.test(name)) rmSync(join(directory, name));
  }
  await expect(findRestorePoint(directory, undefined)).rejects.toThrow(
    /the backup of revisions 5 to 6 is missing between .*; the last restorable revision is 4$/,
  );
});

test("in format 1, a full backup whose revision has gone back begins another history", async () => {
  unpack("format-1");
  const first = readdirSync(directory).find((name) => name.endsWith("full-4.db"));
  renameSync(join(directory, first), join(directory, `29${first.slice(2)}`));
  expect((await historiesIn(directory)).map(({ newest }) => newest.last)).toEqual([10, 4]);
  await expect(findRestorePoint(directory, undefined)).rejects.toThrow("has 2 histories; choose one with --history");
});

test("a directory in format 1 goes on in format 2 for the same data, and for no other", async () => {
  const states = unpack("format-1");
  const options = { fullIntervalMs: 1e12, keptMs: 0, newHistory: "refuse" };
  const subject = await Subject.start("ours", join(root, "data"));
  try {
    for (let i = 0; i < 12; i++) await subject.client.kv.put("other", "x");
    await expect(takeBackup(subject.client, directory, options)).rejects.toThrow("has backups of another history");
    const output = await subject.restore(directory, "--bump-revision=0");
    expect(output).toContain("Restored revision 10 of an unknown cluster");
    expect(output).toContain("whether authentication is on are approximate");
    expect(await stateOf(subject.client)).toEqual(states.at(-1));
    await subject.client.kv.put("d", "1");
    const backup = await takeBackup(subject.client, directory, options);
    expect(backup).toMatchObject({ reason: "the last file is in backup format 1", isNewHistory: false });
    const [history, ...others] = await listBackups(directory);
    expect([history.ranges.map(({ format }) => format), others]).toEqual([[1, 1, 2], []]);
    expect(await findRestorePoint(directory, undefined)).toMatchObject({ revision: 11, approximate: [] });
  } finally {
    await subject.stop();
  }
});

test("a time in format 1 does not get the users of a later backup as exact", async () => {
  const states = unpack("format-1");
  const [{ newest }] = await historiesIn(directory);
  const subject = await Subject.start("ours", join(root, "data"));
  try {
    await subject.restore(directory, "--bump-revision=0");
    await subject.client.auth.roleAdd("later");
    await subject.client.kv.put("d", "1");
    await takeBackup(subject.client, directory, { fullIntervalMs: 1e12, keptMs: 0 });
  } finally {
    await subject.stop();
  }
  const point = await findRestorePoint(directory, undefined, { time: newest.takenAt });
  expect([await restoredStateOf(point), point.approximate]).toEqual([states.at(-1), expect.arrayContaining(["auth"])]);
});

test("changes that an earlier release adds in format 1 after a backup in format 2 are not passed over", async () => {
  const states = unpack("format-1");
  const name = readdirSync(directory).find((file) => file.includes("changes-10"));
  renameSync(join(directory, name), join(root, name));
  const subject = await Subject.start("ours", join(root, "data"));
  try {
    await subject.restore(directory, "--bump-revision=0");
    await takeBackup(subject.client, directory, { fullIntervalMs: 1e12, keptMs: 1e15, newHistory: "refuse" });
  } finally {
    await subject.stop();
  }
  expect(await findRestorePoint(directory, undefined)).toMatchObject({ revision: 9, approximate: [] });
  renameSync(join(root, name), join(directory, name));
  await expect(findRestorePoint(directory, undefined)).rejects.toThrow(/revision 9, .* revision 10; choose one/);
  await expect(findRestorePoint(directory, undefined, { time: new Date("2100-01-01") })).rejects.toThrow(
    /in backup format 1/,
  );
  expect(await findRestorePoint(directory, 9)).toMatchObject({ approximate: [] });
  expect(await restoredStateOf(await findRestorePoint(directory, 10))).toEqual(states.at(-1));
  await expect(findRestorePoint(directory, 11)).rejects.toThrow("the last is 10");
});

test("a file in an encoding of a later version is not passed over", async () => {
  unpack("format-2");
  const last = readdirSync(directory).sort().at(-1);
  renameSync(join(directory, last), join(directory, `${last}.zst.age`));
  await expect(findRestorePoint(directory, undefined)).rejects.toThrow("is encoded as .zst.age, which this version");
});

test("the record names the current history among later ones, until the one that it replaced shows life", async () => {
  const { lost, current, state } = unpack("format-2-current");
  expect(await findRestorePoint(directory, undefined).then(restoredStateOf)).toEqual(state);
  const listed = await verifyBackups(directory);
  expect(listed.map(({ status }) => status)).toEqual([undefined, "current", undefined, undefined]);
  expect(listed[1]).toMatchObject({ id: current, predecessor: lost, writer: "member production", problems: [] });
  renameSync(join(directory, `.${current}-alive`), join(directory, `.${lost}-alive`));
  await expect(findRestorePoint(directory, undefined)).rejects.toThrow(`${current} is current, but ${lost}`);
});

test("the record's revisions settle a history that is ahead, until it gains another", async () => {
  const { current, ahead, state } = unpack("format-2-revisions");
  const refusal = `${current} is current, but ${ahead} has gained later revisions`;
  await expect(findRestorePoint(directory, undefined)).rejects.toThrow(refusal);
  const gained = readdirSync(directory).find((name) => name.includes(ahead) && name.includes("-changes-"));
  rmSync(join(directory, gained));
  expect(await findRestorePoint(directory, undefined).then(restoredStateOf)).toEqual(state);
});

test("the first record of a store of 1.0.0 names the history that was there before the writer", async () => {
  const { identity } = unpack("format-2-1.0.0");
  const [{ id }] = await historiesIn(directory);
  const subject = await Subject.start("ours", join(root, "data"));
  await Repository.use(directory, { recipients: [await identityToRecipient(identity)] }, (backups) =>
    takeBackup(subject.client, backups, { fullIntervalMs: 1e12, keptMs: 0, newHistory: "allow" }),
  ).finally(() => subject.stop());
  expect((await listBackups(directory)).filter(({ status }) => status === "current")).toMatchObject([{ id }]);
});
