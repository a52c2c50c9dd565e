import { ImageFormatError } from "@etcd-ts/bbolt";
import { describe, expect, test } from "vitest";
import { findDatabase } from "./find-database.js";
import {
  directories,
  member,
  memberEnv,
  writeDatabase,
  writeFile,
  writeGoDatabase,
  writeLog,
} from "./testing/memory-member.js";

const note = "/data/RUN_etcdutl_convert_BEFORE_GO_ETCD";
const current = async ({ disk }) => Buffer.from(await disk.readFile(`${member}/CURRENT`)).toString();

test.each([
  ["accept", ["CURRENT", "lmdb-1"]],
  ["abandon", []],
])("a first database is not live until it is accepted: %s leaves %j", async (end, names) => {
  const env = memberEnv();
  await writeFile(env, note);
  const found = await findDatabase(env, directories);
  expect(found.isImported).toBe(false);
  expect(await env.disk.list(member)).not.toContain("CURRENT");
  await found[end]();
  expect(await env.disk.list(member)).toEqual(names);
  expect(await env.disk.exists(note)).toBe(true);
});

test("the database that CURRENT names is used, and CURRENT then names its format", async () => {
  const env = memberEnv();
  await writeDatabase(env, "lmdb-1");
  await writeDatabase(env, "lmdb-2", { isLive: true });
  const found = await findDatabase(env, directories);
  expect(found).toMatchObject({ description: `database file ${member}/lmdb-2/data.mdb`, isImported: false });
  await found.accept();
  expect(await current(env)).toBe("lmdb-2 2\n");
});

test.each([
  [["CURRENT"], "lmdb-1/data.mdb is damaged"],
  [["lmdb-2/data.mdb"], "CURRENT is missing; the directory holds lmdb-2"],
  [["CURRENT", "lmdb-2/data.mdb"], "lmdb-1, which does not exist"],
  [["CURRENT", "lmdb-2/data.mdb", "snap/db"], "lmdb-1, which does not exist"],
  [["snap/db/file"], "a member has run in"],
])("no empty database takes the place of a lost one beside %j", async (names, message) => {
  const env = memberEnv();
  for (const name of names) await writeFile(env, `${member}/${name}`, "lmdb-1\n");
  await expect(findDatabase(env, directories)).rejects.toThrow(message);
});

test("a member that has only its log left gets an empty database to rebuild", async () => {
  const env = memberEnv();
  await env.disk.makeDirectory(`${member}/snap/db`);
  await writeLog(env);
  expect((await findDatabase(env, directories)).description).toContain("the missing database");
});

test("Go's database is imported beside one of ours if there is no CURRENT", async () => {
  const env = memberEnv();
  await writeDatabase(env, "lmdb-1");
  await writeGoDatabase(env, 5);
  expect(await findDatabase(env, directories)).toMatchObject({ isImported: true, directory: `${member}/lmdb-2` });
});

test("a damaged database of Go's leaves no import behind", async () => {
  const env = memberEnv();
  await writeFile(env, `${member}/snap/db`, "damaged");
  await expect(findDatabase(env, directories)).rejects.toThrow(ImageFormatError);
  expect([await env.disk.list(member), env.opened.size]).toEqual([["snap"], 0]);
});

describe("after Go etcd has run on an imported directory", () => {
  async function outdatedEnv() {
    const env = memberEnv();
    await writeDatabase(env, "lmdb-1", { index: 4, isLive: true });
    await writeGoDatabase(env, 5);
    return env;
  }

  test("its database is imported again, and the earlier import is kept", async () => {
    const env = await outdatedEnv();
    await writeFile(env, note);
    await (await findDatabase(env, directories)).accept();
    expect(await env.disk.list(member)).toEqual(["CURRENT", "lmdb-1.kept", "lmdb-2", "snap"]);
    expect([await current(env), await env.disk.exists(note)]).toEqual(["lmdb-2 2\n", false]);
  });

  test("an earlier import that has been deleted is not moved", async () => {
    const env = await outdatedEnv();
    const found = await findDatabase(env, directories);
    await env.disk.remove(`${member}/lmdb-1`);
    await found.accept();
    expect(env.logger.at("warn")).toEqual([]);
  });

  test("an import that fails changes nothing", async () => {
    const env = await outdatedEnv();
    await writeLog(env, { snapshot: { index: 6 } });
    await expect(findDatabase(env, directories)).rejects.toThrow(/^\S+ stands at index 5/);
    await writeFile(env, `${member}/snap/0000000000000006.snap.db`, "damaged");
    await expect(findDatabase(env, directories)).rejects.toThrow(`cannot replace ${member}/lmdb-1`);
    expect(await env.disk.list(member)).toEqual(["CURRENT", "lmdb-1", "snap", "wal"]);
  });
});
