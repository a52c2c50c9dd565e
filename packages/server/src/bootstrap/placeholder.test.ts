import { EntryType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { LostRecordsError } from "../config/bootstrap-error.js";
import { DiskError } from "../env.js";
import { DatabaseFileError } from "../storage/backend/database-file-error.js";
import { DatabaseBehindLogError } from "./matching-snapshot-record.js";
import { openWithPlaceholder } from "./placeholder.js";
import {
  change,
  defaults,
  directories,
  member,
  memberEnv,
  storageOptions,
  writeFile,
  writeLog,
} from "./testing/memory-member.js";

const path = `${member}/lmdb-1/data.mdb`;
const missing = new DatabaseFileError(path, "is missing");
const other = new Error("another refusal");
const snapshot = { index: 5, voters: [1n, 2n], learners: [3n] };

async function open({ cause = missing, log = { snapshot }, files = {}, flags }, env = memberEnv()) {
  if (log) await writeLog(env, log);
  for (const [name, text] of Object.entries(files)) await writeFile(env, `${member}/${name}`, text);
  return openWithPlaceholder(env, { ...defaults, ...flags }, directories, storageOptions(env), cause);
}

test.each([
  ["is missing", {}],
  ["is too old", { cause: new DatabaseBehindLogError("too old") }],
  ["has a bad sector", { cause: new DiskError("read", path, "EIO") }],
  ["has lost its CURRENT", { cause: other, files: { "lmdb-1/data.mdb": "" } }],
])("a member whose database %s starts from its last snapshot record", async (_, given) => {
  const { state, log, recorded, placeholder } = await open(given);
  expect(state.membership.members()).toEqual(
    [1n, 2n, 3n].map((id) => ({ id, isLearner: id === 3n, name: "", peerUrls: [], clientUrls: [] })),
  );
  expect(state.machine.applied).toEqual({ index: 5, term: 2 });
  expect(log).toMatchObject({ memberId: 1n, markedIndex: 5, members: [] });
  expect([recorded.record.state, placeholder.peerIds]).toEqual(["unconfirmed", [2n, 3n]]);
});

test.each([
  ["it is forced", { flags: { forceNewCluster: true } }],
  ["it has --unsafe-rejoin", { flags: { unsafeRejoin: true } }],
  ["it has no log", { log: false }],
  ["it has no peers", { log: { snapshot: { index: 5, voters: [1n] } } }],
  ["it may not open the database", { cause: new DiskError("open", path, "EACCES") }],
  ["another file has a bad sector", { cause: new DiskError("read", `${member}/CURRENT`, "EIO") }],
  ["a newer release has written the data", { cause: other, files: { CURRENT: "lmdb-1 99" } }],
  ["the database is not the cause", { cause: other }],
])("the start of a member still fails if %s", async (_, given) => {
  await expect(open(given)).rejects.toBe(given.cause ?? missing);
});

test("a member that has lost records of its log too stays out", async () => {
  await expect(open({ files: { WAL_LOST: "" } })).rejects.toThrow(LostRecordsError);
});

test("the peers follow from the committed changes in the log", async () => {
  const entries = [
    ...[1n, 2n, 3n].map((id) => change("addNode", id)),
    change("removeNode", 2n),
    change("updateNode", 2n),
    { ...change("addNode", 6n), type: EntryType.normal },
    change("addLearnerNode", 4n),
    change("addNode", 5n),
  ];
  const { placeholder, state } = await open({ log: { entries, commit: 7 } });
  expect([placeholder.peerIds, state.membership.members()]).toEqual([[3n, 4n], []]);
});

test("the name in CURRENT stays taken, so that an unfinished replacement is never live", async () => {
  const env = memberEnv();
  await open({ files: { CURRENT: "lmdb-1" } }, env);
  expect(await env.disk.list(member)).toContain("lmdb-1");
});
