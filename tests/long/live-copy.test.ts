/**
 * Copies of a running member's directory, such as kubeadm makes. Their files, and the parts of one file, are from different
 * moments. Each copy here is put together from an older and the latest state of a stopped member.
 */

import { cpSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { configFromFlags, convertToGo } from "@etcd-ts/server/internal";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import {
  contentsOf,
  newLayout,
  quietEnv,
  startMember,
  stopAll,
  withCluster,
} from "../../harness/data-files/cluster.js";
import { usedBytes } from "../../harness/data-files/table.js";

const database = "m0/member/lmdb-1/data.mdb";
const goDatabase = "m0/member/snap/db";
const segment = "m0/member/wal/0000000000000000-0000000000000000.wal";
const scratch = mkdtempSync(`${tmpdir()}/etcd-ts-live-copy-`);
afterAll(() => rmSync(scratch, { recursive: true }));

const newRoot = () => mkdtempSync(`${scratch}/`);
const refusal = (finding) => new RegExp(`${finding}.*To recover: `);

function copy(from, to = newRoot()) {
  cpSync(from, to, { recursive: true });
  return to;
}

/** Starts the cluster, puts `count` keys, and returns all that m0 serves. */
function run(layout, root, prefix = "", count = 0) {
  return withCluster(layout, root, async (member) => {
    for (let i = 0; i < count; i++) await member.client.client.kv.put(`${prefix}/${i}`, prefix.repeat(20));
    return contentsOf(member);
  });
}

describe.each([1, 3])("a member of a cluster of %i", (size) => {
  let layout, older, olderContents, latest, contents;
  beforeAll(async () => {
    [layout, latest] = [await newLayout(size), newRoot()];
    olderContents = await run(layout, latest, "early", 3);
    older = copy(latest);
    for (const prefix of ["a", "b", "c"]) contents = await run(layout, latest, prefix, 25);
  });

  /** The latest state, except that the file was read earlier up to `offset`. */
  function torn(path, offset = Number.POSITIVE_INFINITY) {
    const root = copy(latest);
    const [before, after] = [older, latest].map((state) => readFileSync(`${state}/${path}`));
    writeFileSync(`${root}/${path}`, Buffer.concat([before.subarray(0, offset), after.subarray(offset)]));
    return root;
  }

  test("has all data if its database was copied before its log", async () => {
    expect(await run(layout, torn(database))).toBe(contents);
  });

  test.for([
    ["before its database", () => torn(segment), "has lost records"],
    ["while writes overtook the copy", () => torn(segment, usedBytes(`${older}/${segment}`) + 2048), "damaged record"],
  ])("refuses a log that was copied %s", async ([, prepare, finding]) => {
    await expect(startMember(layout, prepare(), 0)).rejects.toThrow(refusal(finding));
  });

  test(`${size === 1 ? "refuses" : "repairs"} a database that was copied across commits`, async () => {
    const root = torn(database, 8192);
    if (size === 1) return expect(run(layout, root)).rejects.toThrow(refusal("data.mdb is damaged"));
    expect(await run(layout, root)).toBe(contents);
    expect(readdirSync(`${root}/m0/member`)).toContain("damaged");
  });

  test(`${size === 1 ? "returns to" : "catches up from"} a copy that is laid over its files`, async () => {
    const root = copy(latest);
    copy(`${older}/m0`, `${root}/m0`);
    expect(await run(layout, root)).toBe(size === 1 ? olderContents : contents);
  });

  test("ignores a copy that is nested in its directory, as by kubeadm 1.34", async () => {
    const root = copy(latest);
    copy(`${older}/m0`, `${root}/m0/kubeadm-backup-etcd/etcd`);
    expect(await run(layout, root)).toBe(contents);
  });

  test("refuses to start while kubeadm 1.37 is putting its files back, and does not spoil them", async () => {
    const root = copy(latest);
    rmSync(`${root}/m0/member`, { recursive: true });
    const putBack = (path) => copy(`${latest}/${path}`, `${root}/${path}`);
    const refuses = () => expect(startMember(layout, root, 0)).rejects.toThrow(refusal(""));
    for (const path of ["m0/member/CURRENT", database, goDatabase, segment]) {
      putBack(path);
      if (path === database || path === segment) {
        writeFileSync(`${root}/${path}`, readFileSync(`${latest}/${path}`).subarray(0, 8192));
        await refuses();
        putBack(path);
      }
      if (path !== segment) await refuses();
    }
    expect(await run(layout, root)).toBe(contents);
  });
});

test("a member stops if a copy has helped to elect a leader that lacks its committed writes", async () => {
  const [layout, root] = [await newLayout(3), newRoot()];
  const flags = { "heartbeat-interval": 100, "election-timeout": 1000, "snapshot-count": 1000 };
  const start = (ids) => Promise.all(ids.map((i) => startMember(layout, root, i, { flags })));
  const termOf = ([{ member }]) => member.raftStatus().hardState.term;
  await run(layout, root);
  const older = copy(`${root}/m0`);
  const writers = await start([1, 0]);
  for (let i = 0; i < 10; i++) await writers[0].client.client.kv.put("forgotten", "v");
  await stopAll(writers);
  rmSync(`${root}/m0`, { recursive: true });
  copy(older, `${root}/m0`);

  // The copy has forgotten its vote too, so the first new leader may have the term of the forgotten writes.
  const others = await start([0, 2]);
  while (termOf(others) <= termOf(writers)) {
    const [leader, follower] = others[0].member.isLeader ? others : others.toReversed();
    await new Promise((done) => leader.member.moveLeader(follower.member.memberId, done));
    await contentsOf(follower);
  }
  try {
    await expect(start([1])).rejects.toThrow(refusal("conflicts with a committed entry"));
    expect(readdirSync(`${root}/m1/member`)).not.toContain("WAL_LOST");
    expect(await contentsOf(others[0])).toBe("revision 1: ");
  } finally {
    await stopAll(others);
  }
});

describe("a directory that has Go etcd's database beside the imported one", () => {
  let layout, original, imported, importedContents;
  const convert = (root) => convertToGo(quietEnv(), configFromFlags({ "data-dir": `${root}/m0` }).config);
  const databasesIn = (root) => readdirSync(`${root}/m0/member`).filter((name) => name.startsWith("lmdb"));
  const removeNote = (root) => rmSync(`${root}/m0/RUN_etcdutl_convert_BEFORE_GO_ETCD`);

  beforeAll(async () => {
    [layout, original] = [await newLayout(1), newRoot()];
    await run(layout, original, "early", 2);
    await convert(original);
    imported = copy(original);
    importedContents = await run(layout, imported, "abandoned", 3);
  });

  function withoutGuard() {
    const root = copy(imported);
    rmSync(`${root}/${goDatabase}`, { recursive: true });
    return root;
  }

  /** The files after the original was laid over the imported directory, and Go etcd took `count` writes there. */
  async function rolledBack(count) {
    const go = copy(original);
    const contents = await run(layout, go, "later", count);
    await convert(go);
    return { root: copy(go, withoutGuard()), contents };
  }

  test.each([0, 3, 6])("is imported again after a rollback and %i writes of Go etcd", async (count) => {
    const { root, contents } = await rolledBack(count);
    expect(await run(layout, root)).toBe(contents);
    expect(databasesIn(root)).toEqual(["lmdb-1.kept", "lmdb-2"]);
  });

  test("is imported again if Go etcd ran after a member that never became ready", async () => {
    const { root, contents } = await rolledBack(6);
    removeNote(root);
    expect(await run(layout, root)).toBe(contents);
  });

  test("is not converted, which would overwrite Go's database", async () => {
    await expect(convert((await rolledBack(6)).root)).rejects.toThrow("start etcd-ts on it once");
  });

  test("stays as it is if Go's database does not fit the log", async () => {
    const { root } = await rolledBack(6);
    copy(`${imported}/${segment}`, `${root}/${segment}`);
    await expect(run(layout, root)).rejects.toThrow(/snap\/db .* cannot replace .*lmdb-1.*move it elsewhere/);
    expect(databasesIn(root)).toEqual(["lmdb-1"]);
    rmSync(`${root}/${goDatabase}`);
    expect(await run(layout, root)).toBe(importedContents);
  });

  test("is not imported again after a start that ended before it moved Go's database away", async () => {
    const root = withoutGuard();
    renameSync(`${root}/${goDatabase}.imported`, `${root}/${goDatabase}`);
    removeNote(root);
    expect([await run(layout, root), databasesIn(root)]).toEqual([importedContents, ["lmdb-1"]]);
  });

  test.each([
    ["damaged", () => Buffer.alloc(20_000)],
    ["older than the log's last snapshot record", () => readFileSync(`${original}/${goDatabase}`)],
  ])("is not imported again if Go's database is %s", async (_, bytes) => {
    const root = copy(imported);
    const contents = await run(layout, root, "more", 50);
    rmSync(`${root}/${goDatabase}`, { recursive: true });
    writeFileSync(`${root}/${goDatabase}`, bytes());
    expect([await run(layout, root), databasesIn(root)]).toEqual([contents, ["lmdb-1"]]);
  });
});
