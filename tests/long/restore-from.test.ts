/** Founding a cluster from the latest backup with --restore-from. */

import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findRestorePoint, listBackups, Repository, takeBackup } from "@etcd-ts/backup";
import { expect, onTestFinished, test } from "vitest";
import { MockS3, s3Environment } from "../../harness/backups/mock-s3.js";
import { Subject } from "../../harness/backups/subject.js";
import { clockRevision } from "../../harness/clock-revision.js";
import { Cluster, until } from "../../harness/cluster/cluster.js";
import { memberEnvironment } from "../../harness/member.js";

Object.assign(process.env, s3Environment);
Object.assign(memberEnvironment, s3Environment);

/** A stopped and emptied member whose backups have revisions 2 to 4, each in a file of its own. */
async function lostMember() {
  const root = mkdtempSync(join(tmpdir(), "etcd-restore-from-"));
  const [store, subject] = [join(root, "store"), await Subject.start("ours", join(root, "data"))];
  onTestFinished(() => subject.stop().then(() => rmSync(root, { recursive: true })));
  const { header } = await subject.client.lease.grant(1000, { id: 7n });
  for (const key of "abc") {
    await subject.client.kv.put(key, "old", { lease: 7n });
    await takeBackup(subject.client, store, { fullIntervalMs: 1e12, keptMs: 0 });
  }
  await subject.wipe();
  return { root, store, subject, clusterId: header.clusterId };
}

const backedUp = (store, revision) =>
  until(`a backup of revision ${revision}`, 60_000, () =>
    Repository.use(store, {}, async (backups) =>
      (await listBackups(backups)).some(
        ({ status, ranges }) => status === "current" && ranges.at(-1)?.lastRevision >= revision,
      )
        ? true
        : undefined,
    ),
  );

test("a member is founded again and again from its latest backup, and keeps data that it has", async () => {
  const { store, subject, clusterId } = await lostMember();
  const flags = { "restore-from": store, "backup-url": store };
  const ids = new Set([clusterId]);
  // What an interrupted restore leaves.
  mkdirSync(join(subject.dataDirectory, "restoring/data/member"), { recursive: true });
  for (const generation of [1, 2]) {
    // The first start ends before any backup.
    const lowest = clockRevision();
    await subject.start({ "restore-from": store });
    const { header } = await subject.client.kv.put(`new${generation}`, "");
    expect(header.revision).toBeGreaterThan(lowest);
    ids.add(header.clusterId);
    await subject.stop();
    await subject.start(flags);
    expect((await subject.client.kv.get("", { prefix: true })).kvs).toHaveLength(3 + generation);
    expect((await subject.client.lease.timeToLive(7n)).grantedTtl).toBe(1000);
    await backedUp(store, header.revision);
    await subject.stop();
    expect(readdirSync(subject.dataDirectory).filter((name) => /restor|scratch/.test(name))).toEqual([]);
    await subject.wipe();
  }
  expect(ids.size).toBe(3);
});

test("an empty --wal-dir gets the restored member's log", async () => {
  const { root, store, subject } = await lostMember();
  mkdirSync(`${root}/log`);
  await subject.start({ "restore-from": store, "wal-dir": `${root}/log/` });
  expect((await subject.client.kv.get("", { prefix: true })).kvs).toHaveLength(3);
  expect(readdirSync(`${root}/log`).filter((name) => name.endsWith(".wal"))).toHaveLength(1);
});

test("files without a log stop the restore, but a lock file alone does not", async () => {
  const { store, subject } = await lostMember();
  const member = join(subject.dataDirectory, "member");
  mkdirSync(member, { recursive: true });
  for (const name of ["LOCK", "other"]) writeFileSync(join(member, name), "");
  await expect(subject.start({ "restore-from": store })).rejects.toThrow("needs a member's complete data or none");
  rmSync(join(member, "other"));
  await subject.start({ "restore-from": store });
  expect((await subject.client.kv.get("", { prefix: true })).kvs).toHaveLength(3);
});

test("a store that is empty, refuses or is damaged stops the start and leaves no member", async () => {
  const { root, store, subject } = await lostMember();
  const s3 = await MockS3.start();
  onTestFinished(() => s3.close());
  const refuses = async (url, message) => {
    await expect(subject.start({ "restore-from": url })).rejects.toThrow(message);
    expect(readdirSync(subject.dataDirectory)).not.toContain("member");
  };
  await refuses(s3.url("prod"), "has no full backup");
  s3.fault = () => "denied";
  await refuses(s3.url("prod"), "AccessDenied");
  const [middle, last] = readdirSync(store).filter((name) => name.includes("-changes-"));
  await refuses(join(store, last), "etcdutl snapshot restore");
  await refuses(`file://${join(store, last)}`, "etcdutl snapshot restore");
  cpSync(store, join(root, "gap"), { recursive: true });
  rmSync(join(root, "gap", middle));
  await refuses(join(root, "gap"), "is missing");
  writeFileSync(join(store, last), "damaged");
  await refuses(store, "the last restorable revision is 3");
});

test("three founders agree, one of them late; a member that loses its data later does not restore", async () => {
  const { store } = await lostMember();
  const flags = [`--restore-from=${store}`, `--backup-url=${store}`];
  const cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"], flags });
  onTestFinished(() => cluster.close());
  const [first, second, late] = cluster.members;
  const wipe = async ({ process }) => {
    await process.stop({ force: true });
    rmSync(process.dataDirectory, { recursive: true });
  };
  await backedUp(store, (await first.client.kv.put("d", "new")).header.revision);
  await wipe(late);
  await expect(late.process.boot()).rejects.toThrow(`member ${late.name} has served it`);
  await Promise.all([first, second].map(wipe));
  const lowest = clockRevision();
  await Promise.all([first, second].map(({ process }) => process.boot()));
  const { header } = await first.client.kv.put("e", "newer");
  expect(header.revision).toBeGreaterThan(lowest);
  // The late founder meets a successor that is still undecided.
  await until("a successor", 60_000, async () => (await listBackups(store))[2]);
  await late.process.boot();
  await backedUp(store, header.revision);
  const read = await late.client.kv.get("", { prefix: true });
  expect([read.kvs.length, read.header.clusterId]).toEqual([5, header.clusterId]);
  const point = await Repository.use(store, {}, (backups) => findRestorePoint(backups, undefined));
  expect([point.history.clusterId, point.revision]).toEqual([header.clusterId, header.revision]);
});
