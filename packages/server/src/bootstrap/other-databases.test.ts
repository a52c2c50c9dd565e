import { expect, test } from "vitest";
import { unconfirmedRecord, writeDataRecord } from "../storage/data-record.js";
import { retireOtherDatabases } from "./other-databases.js";
import {
  failWith,
  member,
  memberEnv,
  otherMetadata,
  ownMetadata,
  writeDatabase,
  writeFile,
} from "./testing/memory-member.js";

const live = { memberDirectory: member, directory: `${member}/lmdb-1`, metadata: ownMetadata, lastIndex: 9 };
const [removed, kept] = [["lmdb-1"], ["lmdb-1", "lmdb-2.kept"]];
const ahead = { index: 10, owner: ownMetadata };

async function namesAfterStart(env, { hadOwner = true } = {}) {
  await writeDatabase(env, "lmdb-1");
  await retireOtherDatabases(env, { ...live, hadOwner });
  expect(env.opened.size).toBe(0);
  return env.disk.list(member);
}

test.each([
  ["is unfinished", removed, { owner: otherMetadata }],
  ["the log covers", removed, { index: 9, owner: ownMetadata }],
  ["is ahead of the log", kept, ahead],
  ["belongs to another log", kept, { index: 5, owner: otherMetadata }],
  ["has no owner, unlike the live one", kept, { index: 5 }],
  ["has no owner, like the live one", removed, { index: 5, hadOwner: false }],
  ["is a snapshot that the log has not recorded", removed, { ...ahead, file: ["RECEIVED", "lmdb-2 10"] }],
  ["is not that snapshot", kept, { ...ahead, file: ["RECEIVED", "lmdb-3 10"] }],
  ["was being built from a received image", removed, { ...ahead, file: ["received.db"] }],
])("a second database that %s leaves %j", async (_, names, { file, hadOwner, ...database }) => {
  const env = memberEnv();
  await writeDatabase(env, "lmdb-2", database);
  if (file) await writeFile(env, `${member}/${file[0]}`, file[1]);
  expect(await namesAfterStart(env, { hadOwner })).toEqual(names);
});

test("a database that the live one's record lists is kept although the log covers it", async () => {
  const env = memberEnv();
  for (const name of ["lmdb-2", "lmdb-3"]) await writeDatabase(env, name, { index: 5, owner: ownMetadata });
  await writeDataRecord(env.disk, live.directory, { ...unconfirmedRecord, kept: [{ name: "lmdb-2", differs: false }] });
  expect(await namesAfterStart(env)).toEqual(kept);
});

test.each([
  ["lock.mdb", 16_384, removed],
  ["data.mdb", 12_288, removed],
  ["data.mdb", 16_384, kept],
])("a database that cannot be opened is kept if it may have rows: %s of %i bytes", async (name, size, names) => {
  const env = memberEnv();
  await writeFile(env, `${member}/lmdb-2/${name}`, new Uint8Array(size));
  expect(await namesAfterStart(env)).toEqual(names);
});

test("a disk error leaves the database for the next start, and any other error ends this one", async () => {
  const env = memberEnv();
  await writeDatabase(env, "lmdb-2");
  await retireOtherDatabases({ ...env, openDatabase: failWith("EACCES") }, live);
  expect(await env.disk.list(member)).toEqual(["lmdb-2"]);
  env.disk.remove = () => Promise.reject(new TypeError("a bug"));
  await expect(retireOtherDatabases(env, live)).rejects.toThrow("a bug");
});

test("a large database without an applied index is unfinished too", async () => {
  const env = memberEnv();
  await writeDatabase(env, "lmdb-2");
  await writeFile(env, `${member}/lmdb-2/data.mdb`, new Uint8Array(16_384));
  expect(await namesAfterStart(env)).toEqual(removed);
});
