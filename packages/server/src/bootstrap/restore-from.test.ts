import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { Repository } from "@etcd-ts/backup";
import { expect, onTestFinished, test, vi } from "vitest";
import { readPendingRestore } from "../storage/pending-restore.js";
import { Wal } from "../storage/wal/wal.js";
import { restoreFounder } from "./restore-from.js";
import { readProvenance } from "./restored-history.js";
import { defaults, goDatabase, memberEnv, writeFile, writeLog } from "./testing/memory-member.js";

/** The first of two founders. The backups of revisions 2 and 3 are real files, and all others are in memory. */
function founder() {
  const root = mkdtempSync(`${tmpdir()}/restore-from-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  const env = memberEnv({ forgets: (path) => /\.wal|\/\d\.tmp$/.test(path) });
  const [dataDir, restoreFrom] = [`${root}/data`, `${root}/backups`];
  mkdirSync(restoreFrom);
  for (const revision of [2, 3]) {
    const image = goDatabase({ index: revision, revision });
    const name = `2026010${revision}T000000.000Z-7-0000abcd-${revision}-full-${revision}.db`;
    writeFileSync(`${restoreFrom}/${name}`, Buffer.concat([image, env.digest.sha256(image)]));
  }
  env.clock.wallTime = () => Date.UTC(2026, 1, 1);
  const config = {
    ...{ ...defaults, dataDir, restoreFrom, name: "m1", initialCluster: "m1=http://m1:1,m2=http://m2:1" },
    initialAdvertisePeerUrls: [{ text: "http://m1:1" }],
  };
  const restore = (flags) => restoreFounder(env, { ...config, ...flags }, async () => undefined);
  return { env, dataDir, restoreFrom, restore };
}

async function clusterIdAfter(flags) {
  const { env, restore } = founder();
  await restore(flags);
  return env.logger.lines.at(-1).fields["cluster-id"];
}

/** The second founder runs, and knows the members in `served` with their client URLs. */
function runPeer(env, clusterId, served) {
  const members = ["m1", "m2"].map((name, at) => ({
    id: at + 1,
    name,
    peerURLs: [`http://${name}:1`],
    clientURLs: served.includes(name) ? [`http://${name}:2`] : [],
  }));
  const body = Buffer.from(JSON.stringify(members));
  env.network.post = vi.fn(async () => ({ status: 200, headers: { "x-etcd-cluster-id": clusterId }, body }));
}

test.each([
  [{}, 3],
  [{ restoreRevision: 2 }, 2],
])("with %j, an empty founder restores revision %i and leaves the jump to its first start", async (flags, revision) => {
  const { env, dataDir, restoreFrom, restore } = founder();
  await env.disk.makeDirectory(restoreFrom);
  for (const name of ["member/LOCK", "restore.lock", "restoring/data/interrupted"])
    await writeFile(env, `${dataDir}/${name}`);
  await restore(flags);
  expect(await env.disk.list(dataDir)).toEqual(["member"]);
  expect(await env.disk.list(`${dataDir}/member`)).toEqual([
    "CURRENT",
    "lmdb-1",
    "pending-restore",
    "restored-from",
    "wal",
  ]);
  expect(await readProvenance(env.disk, `${dataDir}/member`)).toMatchObject({
    predecessor: "0000abcd",
    predecessorRevision: revision,
  });
  const pending = await readPendingRestore(env.disk, `${dataDir}/member`);
  expect(pending).toMatchObject({ highestRevision: 3, isExact: false });
  expect(await env.disk.lock(`${dataDir}/restore.lock`)).toBeDefined();
});

test.each([
  ["/log", "/log"],
  ["//member/log", "/member/log"],
])("the log goes to a --wal-dir at DATA_DIR%s", async (given, path) => {
  const { env, dataDir, restore } = founder();
  await restore({ walDir: dataDir + given });
  expect(await Wal.exists(env.disk, dataDir + path)).toBe(true);
});

test("a founder restores only beside others that have restored the same state", async () => {
  const { env, dataDir, restore } = founder();
  runPeer(env, await clusterIdAfter({ restoreRevision: 2 }), ["m2"]);
  await expect(restore()).rejects.toThrow("was not founded from revision 3");
  expect(await env.disk.list(dataDir)).toEqual([]);
  await restore({ restoreRevision: 2 });
  expect(new Set(env.network.post.mock.calls.map(([{ url }]) => url))).toEqual(new Set(["http://m2:1/members"]));
});

test("a member that has served a running cluster does not restore", async () => {
  const { env, restore } = founder();
  runPeer(env, await clusterIdAfter({}), ["m1", "m2"]);
  await expect(restore()).rejects.toThrow("member m1 has served it");
});

test("a history that does not exist is refused", async () => {
  await expect(founder().restore({ restoreHistory: "0000ffff" })).rejects.toThrow(/--restore-from failed.*0000ffff/);
});

test("a snapshot file is refused", async () => {
  const { env, restoreFrom, restore } = founder();
  await writeFile(env, restoreFrom);
  await expect(restore()).rejects.toThrow("is not a directory of backups");
});

test("a member that joins a cluster does not restore", async () => {
  const { env, dataDir, restore } = founder();
  await restore({ initialClusterState: "existing" });
  expect(await env.disk.exists(dataDir)).toBe(false);
});

test("a member with files does not restore, and starts only if it has a log", async () => {
  const { env, dataDir, restore } = founder();
  for (const name of ["CURRENT", "LOCK"]) await writeFile(env, `${dataDir}/member/${name}`);
  await expect(restore()).rejects.toThrow("needs a member's complete data or none");
  await writeLog(env, { directory: `${dataDir}/member/wal` });
  await restore();
  expect(await env.disk.list(`${dataDir}/member`)).toEqual(["CURRENT", "LOCK", "wal"]);
});

test("nothing is restored while another process holds the lock, or after that one has finished", async () => {
  const { env, dataDir, restore } = founder();
  const lock = await env.disk.lock(`${dataDir}/restore.lock`);
  await expect(restore()).rejects.toThrow("in use by another process");
  vi.spyOn(env.disk, "lock").mockImplementationOnce(() =>
    writeLog(env, { directory: `${dataDir}/member/wal` }).then(() => lock),
  );
  await restore();
  expect(await env.disk.list(`${dataDir}/member`)).toEqual(["wal"]);
});

test("a time before the first backup is refused", async () => {
  await expect(founder().restore({ restoreTime: "2026-01-01T00:00:00Z" })).rejects.toThrow("2026-01-01T00:00:00");
});

test("the backups are opened with --restore-identity-file, and unpacked on the data disk", async () => {
  const { dataDir, restore } = founder();
  const use = vi.spyOn(Repository, "use").mockResolvedValue();
  onTestFinished(() => use.mockRestore());
  await restore({ restoreIdentityFile: "backup.key" });
  expect(use.mock.lastCall[1]).toEqual({ identityFile: "backup.key", scratchParent: `${dataDir}/restoring` });
});

test("a --wal-dir inside the member's directory is built with it, however the path is written", async () => {
  const { env, restore } = founder();
  await restore({ dataDir: "data", walDir: "./data/member/logs/wal" });
  expect(await Wal.exists(env.disk, "data/member/logs/wal")).toBe(true);
});

test("a --wal-dir with a dot before a slash is not taken for one inside the member's directory", async () => {
  const { env, restore } = founder();
  await restore({ dataDir: "data", walDir: "data/mem./ber/wal" });
  expect(await Wal.exists(env.disk, "data/mem./ber/wal")).toBe(true);
});
