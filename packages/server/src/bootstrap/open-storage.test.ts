import { expect, test } from "vitest";
import { LostRecordsError } from "../config/bootstrap-error.js";
import { readOwner } from "../storage/backend/owner.js";
import { unconfirmedRecord, writeDataRecord } from "../storage/data-record.js";
import { openStorage } from "./open-storage.js";
import {
  adding,
  change,
  checks,
  defaults,
  directories,
  member,
  memberEnv,
  otherMetadata,
  ownMetadata,
  storageOptions,
  writeDatabase,
  writeFile,
  writeGoDatabase,
  writeLog,
} from "./testing/memory-member.js";

const open = (env, flags) => openStorage(env, { ...defaults, ...flags }, directories, storageOptions(env));

test.each([
  ["has an owner", ownMetadata, ["lmdb-2.kept"]],
  ["has none", undefined, []],
])(
  "beside a live database that %s, a second one without an owner is kept only if it can be no copy",
  async (_, owner, kept) => {
    const env = memberEnv();
    await writeLog(env);
    const database = await writeDatabase(env, "lmdb-1", { index: 5, owner, isLive: true });
    await writeDatabase(env, "lmdb-2", { index: 5 });
    await open(env);
    expect(readOwner(database)).toEqual(ownMetadata);
    expect(await env.disk.list(member)).toEqual(["CURRENT", "lmdb-1", ...kept, "wal"]);
  },
);

test("the empty database of an interrupted first start gets the new log as its owner", async () => {
  const env = memberEnv();
  const database = await writeDatabase(env, "lmdb-1", { owner: otherMetadata, isLive: true });
  const { log } = await open(env);
  expect(readOwner(database)).toEqual(log.wal.metadata);
});

test.each([
  ["outvoted", true, true],
  ["outvoted", false, false],
  ["checksum", true, false],
  [undefined, true, false],
])("only outvoted data cannot be forced: finding %s, forced %s", async (kind, forceNewCluster, isRefused) => {
  const env = memberEnv();
  await writeLog(env, { entries: [change("addNode", 1n)] });
  await writeDatabase(env, "lmdb-1", { isLive: true });
  const record = { ...unconfirmedRecord, state: "damaged", finding: { kind, text: "the finding" } };
  if (kind) await writeDataRecord(env.disk, `${member}/lmdb-1`, record);
  const outcome = await open(env, { forceNewCluster }).then(() => "started", String);
  expect(outcome).toContain(isRefused ? "is damaged: the finding" : "started");
});

test.each([
  [1, "restored without --wal-dir"],
  [2, "started"],
])("a restored log outside --wal-dir matters only before the first leader: term %i", async (term, expected) => {
  const env = memberEnv();
  await writeLog(env, { term: 1, snapshot: { index: 9 } });
  await writeLog(env, { term, directory: "/wal" });
  await writeDatabase(env, "lmdb-1", { index: 9, term, isLive: true });
  const opening = openStorage(
    env,
    { ...defaults, walDir: "/wal" },
    { ...directories, walDirectory: "/wal" },
    storageOptions(env),
  );
  expect(await opening.then(() => "started", String)).toContain(expected);
});

test.each([
  ["the only database", true, ["snap", "wal"]],
  ["beside ours", false, ["CURRENT", "lmdb-1", "snap", "wal"]],
])("a database of Go's that is ahead of the log and %s shows lost records: %s", async (_, isLoss, names) => {
  const env = memberEnv();
  await writeLog(env);
  await writeGoDatabase(env, 10);
  if (!isLoss) await writeDatabase(env, "lmdb-1", { index: 5, isLive: true });
  const error = await open(env).catch((thrown) => thrown);
  expect([error instanceof LostRecordsError, error.message.includes("cannot replace")]).toEqual([isLoss, !isLoss]);
  expect([await env.disk.list(member), env.opened.size]).toEqual([names, 0]);
});

async function envAfterLoss(entries) {
  const env = memberEnv();
  await writeLog(env, { entries });
  await writeDatabase(env, "lmdb-1", { owner: ownMetadata, isLive: true });
  await writeFile(env, `${member}/WAL_LOST`);
  return env;
}

test("a forced start that is refused keeps the evidence of a loss, and notes nothing", async () => {
  const env = await envAfterLoss([adding(2n), adding(1n, { isLearner: true })]);
  await expect(open(env, { forceNewCluster: true })).rejects.toThrow("needs the data of a voting member");
  expect(await env.disk.list(member)).toEqual(["CURRENT", "WAL_LOST", "lmdb-1", "wal"]);
});

test.each(["forceNewCluster", "unsafeRejoin"])(
  "a member stays out after a loss until it has started once with %s",
  async (flag) => {
    const env = await envAfterLoss([adding(1n), adding(2n)]);
    for (let i = 0; i < 2; i++) await expect(open(env)).rejects.toThrow(LostRecordsError);
    const { log, live } = await open(env, { [flag]: true });
    await Promise.all([log.wal.close(), live.backend.close()]);
    expect((await open(env)).log).toMatchObject({ memberId: 1n, clusterId: 7n });
  },
);

test("a --force-new-cluster that is ignored does not accept a loss", async () => {
  const env = await envAfterLoss([adding(1n), adding(2n)]);
  const options = { ...storageOptions(env), checks: { ...checks, confirmForce: async () => false } };
  const opening = openStorage(env, { ...defaults, forceNewCluster: true }, directories, options);
  await expect(opening).rejects.toThrow(LostRecordsError);
});
