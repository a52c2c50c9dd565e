/** Whole salvages of directories in memory. slow/ has the tests with real files. */

import { crc32c } from "@etcd-ts/api";
import { expect, test, vi } from "vitest";
import { defaults, failWith, memberEnv, writeFile, writeLog } from "../bootstrap/testing/memory-member.js";
import { open, Store } from "../storage/blocks/testing/block-fixture.js";
import { unconfirmedRecord, writeDataRecord } from "../storage/data-record.js";
import { salvage } from "./salvage.js";
import { put } from "./testing/requests.js";
import { collector, entriesOf, putRow, rawFile, row } from "./testing/rows.js";

const number = (name, value) => row(name, new Uint8Array(8).with(7, value));
const puts = [..."abc"].map((key) => put(key, "value"));
const rows = [..."abc"].map((key, at) => putRow(key, at + 2));

/** Each database has applied `index` of the puts, and its log has the `requests`. */
async function clusterOf(directories) {
  const files = new Map();
  const scratch = Object.assign(new Store(), { close: vi.fn() });
  const env = {
    ...memberEnv(),
    codec: { crc32c },
    openRawFile: (path) => files.get(path),
    openDatabase: () => open(scratch),
  };
  for (const [name, { index = 2, requests = puts.slice(0, 2), record, ...tables }] of Object.entries(directories)) {
    const member = `/${name}/member`;
    await writeFile(env, `${member}/CURRENT`, "lmdb-1\n");
    for (const file of ["LOCK", "lmdb-1/data.mdb"]) await writeFile(env, `${member}/${file}`);
    await writeDataRecord(env.disk, `${member}/lmdb-1`, { ...unconfirmedRecord, ...record });
    await writeLog(env, { directory: `${member}/wal`, entries: entriesOf(requests) });
    const file = rawFile({
      key: rows.slice(0, index),
      meta: [number("consistent_index", index), number("term", 2)],
      members: [row("1", '{"id":1}')],
      authUsers: [row("root", "\x0a\x04root\x1a\x04root")],
      ...tables,
    });
    files.set(`${member}/lmdb-1`, { ...file, close: vi.fn() });
  }
  const run = async (names = Object.keys(directories)) => {
    const { lines, report } = collector();
    const result = await salvage(env, {
      directories: names.map((name) => ({ ...defaults, dataDir: `/${name}` })),
      file: "/out/snapshot.db",
      scratchDirectory: "/scratch",
      bumpRevision: 1000,
      onFinding: ({ kind, parts }) => report(kind, ...parts),
    });
    return { ...result, findings: lines.join("\n") };
  };
  return { env, run, resources: [scratch, ...files.values()] };
}

test("a salvage applies the log, writes a snapshot with a checksum, and releases everything", async () => {
  const { env, run, resources } = await clusterOf({ x: { requests: puts } });
  expect(await run()).toEqual({ keys: 3, revision: 1004, appliedEntries: 1, isAuthEnabled: false, findings: "" });
  const file = await env.disk.readFile("/out/snapshot.db");
  expect([...file.subarray(-32)]).toEqual([...env.digest.sha256(file.subarray(0, -32))]);
  for (const { close } of resources) expect(close).toHaveBeenCalled();
  expect(await env.disk.lock("/x/member/LOCK")).toBeDefined();
});

test.each(["xy", "yx"])("of equal directories in the order %s, the first by path is the base", async (order) => {
  const disputed = { record: { isDisputed: true } };
  const { run } = await clusterOf({ x: disputed, y: disputed });
  expect((await run([...order])).findings).toContain("/y is not the directory to start from");
});

test("a wrong path and a running member are refused", async () => {
  const { env, run } = await clusterOf({ x: {} });
  await expect(run(["x", "y"])).rejects.toThrow("/y is no data directory");
  await env.disk.lock("/x/member/LOCK");
  await expect(run()).rejects.toThrow("in use by another process");
});

test("only a bad sector lets a salvage go on without the lock", async () => {
  const { env, run } = await clusterOf({ x: {} });
  env.disk.lock = failWith("EACCES");
  await expect(run()).rejects.toThrow("EACCES");
  env.disk.lock = failWith("EIO");
  expect((await run()).findings).toMatch(/^warning: \/x cannot be locked/);
});

test("the log of a directory without a database is used, but is not enough", async () => {
  const { env, run } = await clusterOf({ x: {}, y: { requests: puts } });
  for (const name of ["CURRENT", "lmdb-1"]) await env.disk.remove(`/y/member/${name}`);
  await expect(run(["y"])).rejects.toThrow("no database can be read");
  expect(await run()).toMatchObject({
    keys: 3,
    findings: expect.stringContaining("warning: the database in /y cannot be used"),
  });
});

test.each([
  ["is ahead", true, { index: 3 }],
  ["has lost its index", true, { meta: [row("consistent_index", "?")] }],
  ["is level", false, {}],
])("the later keys and the authentication of an outvoted database that %s count: %s", async (_, counts, more) => {
  const record = { state: "damaged", finding: { kind: "outvoted", text: "it differs" } };
  const { run } = await clusterOf({ x: {}, y: { record, key: rows, auth: [row("authEnabled", "\x01")], ...more } });
  const { keys, isAuthEnabled, findings } = await run();
  expect([keys, isAuthEnabled, findings.includes("uncertain: key c")]).toEqual([2, counts, counts]);
});

test("authentication is on if an entry that could not be applied turns it on", async () => {
  const { run } = await clusterOf({
    x: { meta: [row("consistent_index", "?")], requests: [...puts, { authEnable: {} }] },
  });
  expect(await run()).toMatchObject({ appliedEntries: 0, isAuthEnabled: true });
});
