import { messageBytes } from "@etcd-ts/api";
import { encodeInternalRaftRequest, sizeInternalRaftRequest } from "@etcd-ts/api/etcdserverpb";
import { decodeSnapshot } from "@etcd-ts/api/raftpb";
import { decodeSnapshot as decodeSnapshotFile } from "@etcd-ts/api/snappb";
import { EntryType } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { unconfirmedRecord, writeDataRecord } from "../storage/data-record.js";
import { hasGoDatabase } from "../storage/snapshot/import-go-database.js";
import { findLatestMark } from "../storage/wal/log-reader.js";
import { convertToGo, markAsOurs } from "./go-directory.js";
import {
  adding,
  defaults,
  failWith,
  member,
  memberEnv,
  writeDatabase,
  writeFile,
  writeGoDatabase,
  writeLog,
} from "./testing/memory-member.js";

/** A member that has imported Go's database. Its log adds the voters, and then sets the cluster version. */
async function served({ voters = [1n], version = "3.7.0", snapshot } = {}) {
  const env = memberEnv();
  const codec = { size: sizeInternalRaftRequest, encode: encodeInternalRaftRequest };
  const data = messageBytes(codec, { header: { id: 1n }, clusterVersionSet: { ver: version } });
  await writeLog(env, { entries: [...voters.map((id) => adding(id)), { type: EntryType.normal, data }], snapshot });
  await writeDatabase(env, "lmdb-1", { isLive: true });
  for (const name of ["snap/db", "LOCK", "STARTS"]) await writeFile(env, `${member}/${name}`);
  await markAsOurs(env.disk, "/data");
  return env;
}

test("each database of Go's is kept under a name of its own, and a note takes its place", async () => {
  const env = memberEnv();
  for (let i = 0; i < 3; i++) {
    await writeGoDatabase(env, 1);
    await markAsOurs(env.disk, "/data");
  }
  await markAsOurs(env.disk, "/data");
  expect(await env.disk.list(`${member}/snap`)).toEqual(["db", "db.imported", "db.imported-2", "db.imported-3"]);
  expect(Buffer.from(await env.disk.readFile("/data/RUN_etcdutl_convert_BEFORE_GO_ETCD")).toString()).toContain(
    "etcdutl convert",
  );
  expect(env.opened.size).toBe(0);
});

test("nothing is moved in a directory that Go etcd has never had", async () => {
  const { disk } = memberEnv();
  disk.rename = failWith("ENOENT");
  await markAsOurs(disk, "/data");
  expect(await disk.list(`${member}/snap`)).toEqual(["db"]);
});

test("a conversion leaves only Go's files, with a snapshot record at the last entry", async () => {
  const env = await served();
  const { disk, digest } = env;
  await convertToGo(env, defaults);
  const name = "0000000000000002-0000000000000002.snap";
  expect(await Promise.all(["/data", member, `${member}/snap`].map((path) => disk.list(path)))).toEqual([
    ["member"],
    ["snap", "wal"],
    [name, "db"],
  ]);
  expect([
    await hasGoDatabase(disk, member),
    (await disk.readFile(`${member}/snap/db`)).length % 4096,
    env.opened.size,
  ]).toEqual([true, 0, 0]);
  const record = { index: 2, term: 2, confState: { voters: [1n] } };
  expect(await findLatestMark(disk, digest, `${member}/wal`)).toMatchObject(record);
  expect(decodeSnapshot(decodeSnapshotFile(await disk.readFile(`${member}/snap/${name}`)).data).metadata).toMatchObject(
    record,
  );
  await expect(convertToGo(env, defaults)).rejects.toThrow("is no data directory of etcd-ts");
});

test("a log that has that record already is not written to", async () => {
  const env = await served({ snapshot: { index: 2, voters: [1n] } });
  const open = vi.spyOn(env.disk, "open");
  await convertToGo(env, defaults);
  expect(open.mock.calls.filter(([path, mode]) => path.endsWith(".wal") && mode === "write")).toEqual([]);
});

test.each([
  ["the only voter", "3.6.0", {}],
  ["one of two voters", "3.7.0", { voters: [1n, 2n] }],
  ["a member beside the only voter", "3.7.0", { voters: [2n] }],
  ["a voter without an agreed version", "3.0.0", { version: "3.0.0" }],
])("the converted directory of %s has the cluster version %s", async (_, version, given) => {
  expect(await convertToGo(await served(given), defaults)).toBe(version);
});

const damaged = { ...unconfirmedRecord, state: "damaged", finding: { kind: "checksum", text: "a row" } };

test.each([
  ["has a database of Go etcd again", (env) => writeGoDatabase(env, 2)],
  ["is damaged", ({ disk }) => writeDataRecord(disk, `${member}/lmdb-1`, damaged)],
])("a directory that %s is not converted", async (message, prepare) => {
  const env = await served();
  await prepare(env);
  await expect(convertToGo(env, defaults)).rejects.toThrow(message);
});
