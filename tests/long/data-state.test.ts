/** Wrong data that no checksum finds, with a restart or a second fault on top. */

import { execSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { type Cluster, type ClusterMember, until } from "../../harness/cluster/cluster.js";
import { databaseFile } from "../../harness/data-files/damage.js";
import {
  bootAll,
  changeValue,
  eventually,
  keepsFormatOne,
  loseDatabase,
  makeFormatOne,
  recordedState,
  rightValue,
  startWithValue,
  stopAll,
  untilLogged,
  untilMetric,
  valueAt,
  wrongValue,
} from "../../harness/data-files/data-states.js";
import { freePort } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

type Five = [ClusterMember, ClusterMember, ClusterMember, ClusterMember, ClusterMember];

let cluster: Cluster;

afterEach(() => cluster.close());

/** All members are stopped and in data format 1, and the first has the wrong value. */
async function upgradeWithWrongValue(size: number, flags: readonly string[] = []): Promise<Five> {
  cluster = await startWithValue(size, flags);
  await stopAll(cluster.members);
  await changeValue(cluster.members[0]!);
  for (const member of cluster.members) await makeFormatOne(member);
  return cluster.members as Five;
}

function etcdutl(...args: string[]): { status: number | null; output: string } {
  const { status, stdout, stderr } = spawnSync(process.execPath, [join(repository, "bin/etcdutl"), ...args], {
    encoding: "utf8",
  });
  return { status, output: stdout + stderr };
}

/** Leaves the first member outvoted and stopped: it listens where its peers do not send the copy. */
async function outvoteWithoutRepair(): Promise<Five> {
  const members = await upgradeWithWrongValue(3);
  const [m0, m1, m2] = members;
  await bootAll([m1, m2]);
  await eventually("the confirmations", () => !keepsFormatOne(m1) && !keepsFormatOne(m2));
  const backup = `${m0.process.directory}/before`;
  cpSync(m0.process.dataDirectory, backup, { recursive: true });
  const elsewhere = `exec "$@" --listen-peer-urls=http://127.0.0.1:${await freePort()}`;
  const booting = m0.process.boot(["sh", "-c", elsewhere, "sh", "node", join(repository, "bin/etcd")]).catch(() => {});
  await untilLogged(m0, "differ from those of the majority");
  await eventually("the record", () => recordedState(m0) === "damaged");
  await m0.process.stop({ force: true });
  await booting;
  return members;
}

const allValues = () => Promise.all(cluster.members.map(valueAt));

async function expectAllRight(): Promise<void> {
  for (const member of cluster.members) await untilMetric(member, "etcd_ts_data_confirmed 1");
  expect(await allValues()).toEqual(cluster.members.map(() => rightValue));
}

test("a copy of unconfirmed data does not outvote the only good member, and the operator's steps end the dispute", async () => {
  const [m0, m1, m2] = await upgradeWithWrongValue(3);
  const all = cluster.members;
  loseDatabase(m1);
  await bootAll([m0, m1]);
  await m1.client.kv.put("unconfirmed data", "are served");
  await m0.client.maintenance.defragment();
  await m2.process.boot();

  await untilMetric(m2, "etcd_ts_data_disputed 1");
  await eventually("the alarm", async () => (await m0.client.maintenance.alarmList()).alarms[0]?.memberId === 0n);
  expect(await Promise.all(all.map(valueAt))).toEqual([wrongValue, wrongValue, rightValue]);
  expect([m0, m2].map(keepsFormatOne)).toEqual([true, true]);
  const words = [join(repository, "bin/etcdctl"), `--endpoints=${cluster.endpoints}`, "doctor"];
  const { stdout } = spawnSync(process.execPath, words, { encoding: "utf8" });
  expect(stdout).toMatch(/The members' data differ, as found by/);
  const [moveAside = ""] = /mv .*/.exec(stdout) ?? [];

  await stopAll([m0, m1]);
  for (const member of [m0, m1])
    execSync(moveAside, { env: { ...process.env, DATA_DIR: member.process.dataDirectory } });
  await bootAll([m0, m1]);
  await m2.client.maintenance.alarmDisarm(0n, "CORRUPT");
  for (const member of all) await untilMetric(member, "etcd_ts_data_confirmed 1");
  await untilMetric(m2, "etcd_ts_data_disputed 0");
  await eventually("the removal of the old database", () => !keepsFormatOne(m2));
  expect(await Promise.all(all.map(valueAt))).toEqual([rightValue, rightValue, rightValue]);
  expect((await m0.client.kv.get("unconfirmed data")).count).toBe(1);
  await m0.client.kv.put("writes", "work again");
});

test("a finding survives a restart while a peer is down, and only confirmed data replace the database", async () => {
  const [m0, m1, m2] = await outvoteWithoutRepair();
  await stopAll([m1, m2]);
  const directory = ["--data-dir", m0.process.dataDirectory];
  expect(etcdutl("defrag", ...directory).status).toBe(0);
  const refused = { status: 1, output: expect.stringContaining("differ from those of the majority") };
  expect(etcdutl("verify", ...directory)).toEqual(refused);
  expect(etcdutl("snapshot", "save", ...directory, `${m0.process.directory}/saved.db`)).toEqual(refused);
  expect(etcdutl("convert", ...directory)).toEqual(refused);
  await expect(m0.process.boot(["node", join(repository, "bin/etcd"), "--force-new-cluster"])).rejects.toThrow(
    "--accept-damage",
  );

  // It is ready only after both peers have started in turn, which the deadline of one start does not allow for.
  const booting = m0.process.boot().catch(() => {});
  await m1.process.boot();
  await untilLogged(m0, "data are not confirmed");
  expect(recordedState(m0)).toBe("damaged");
  await m1.client.kv.put("the damaged member", "still makes the quorum");
  await m2.process.boot();
  await eventually("the repair", async () => (await m0.process.get("/health"))?.status === 200);
  await booting;
  await expectAllRight();
});

test("an old copy of the volume, from before the finding, is outvoted again", async () => {
  const [m0] = await outvoteWithoutRepair();
  rmSync(m0.process.dataDirectory, { recursive: true });
  cpSync(`${m0.process.directory}/before`, m0.process.dataDirectory, { recursive: true });
  await m0.process.boot();
  await expectAllRight();
  const damaged = join(m0.process.dataDirectory, "member/damaged");
  await eventually("the kept databases", () => existsSync(damaged) && readdirSync(damaged).length === 2);
});

test("after the operator has accepted the data, the only voter confirms them", async () => {
  const [m0, m1, m2] = await outvoteWithoutRepair();
  await stopAll([m1, m2]);
  expect(etcdutl("verify", "--accept-damage", "--data-dir", m0.process.dataDirectory).status).toBe(0);
  await m0.process.boot(["node", join(repository, "bin/etcd"), "--force-new-cluster"]);
  await eventually("the removal of the old database", () => !keepsFormatOne(m0));
  expect(await valueAt(m0)).toBe(wrongValue);
});

test("a confirmation from before the restart gives a copy no vote of its own", async () => {
  cluster = await startWithValue(3);
  const [m0, m1, m2] = cluster.members as Five;
  await stopAll(cluster.members);
  expect(recordedState(m0)).toBe("confirmed");
  await changeValue(m0);
  loseDatabase(m1);
  await bootAll([m0, m1]);
  // Both remember the copy across a crash.
  await Promise.all([m0, m1].map(({ process }) => process.stop({ force: true })));
  await bootAll([m0, m1]);
  await m2.process.boot();
  await untilMetric(m2, "etcd_ts_data_disputed 1");
  expect(await allValues()).toEqual([wrongValue, wrongValue, rightValue]);
});

test("a Raft snapshot of unconfirmed data keeps the version that it replaces", async () => {
  const flags = ["--snapshot-count", "5", "--snapshot-catchup-entries", "1", "--max-wals", "1"];
  const [m0, m1, m2] = await upgradeWithWrongValue(3, flags);
  loseDatabase(m1);
  await bootAll([m0, m1]);
  for (let i = 0; i < 4; i++) await Promise.all(Array.from({ length: 100 }, () => m0.client.kv.put("filler", "x")));
  await stopAll([m0, m1]);
  await bootAll([m0, m1]);
  await m2.process.boot();
  const member = join(m2.process.dataDirectory, "member");
  const kept = await until("the kept database", 60_000, async () =>
    readdirSync(member).find((n) => n.endsWith(".kept")),
  );
  expect(readFileSync(join(member, kept, "data.mdb")).includes(rightValue)).toBe(true);
  await eventually("the alarm", async () => (await m0.client.maintenance.alarmList()).alarms.length > 0);
  await m2.process.stop();
  await m2.process.boot();
  await untilLogged(m2, '"differing-members":[]');
  await untilMetric(m2, "etcd_ts_data_disputed 1");
  expect(keepsFormatOne(m0)).toBe(true);

  // The steps of docs/incidents/damaged-data.md that make a snapshot of the kept version.
  const scratch = join(m2.process.directory, "scratch");
  cpSync(join(member, kept), join(scratch, "member/lmdb-1"), { recursive: true });
  writeFileSync(join(scratch, "member/CURRENT"), "lmdb-1\n");
  const saved = join(m2.process.directory, "kept.db");
  expect(etcdutl("snapshot", "save", "--data-dir", scratch, "--without-wal", saved)).toMatchObject({ status: 0 });
  expect(readFileSync(saved).includes(rightValue)).toBe(true);

  rmSync(join(member, kept), { recursive: true });
  await untilMetric(m2, "etcd_ts_data_confirmed 1");
  await eventually("the removal of the old database", () => !keepsFormatOne(m0));
});

test("of five, two good members outvote a wrong one and its two copies", async () => {
  const [m0, m1, m2, m3, m4] = await upgradeWithWrongValue(5);
  loseDatabase(m1);
  loseDatabase(m2);
  await bootAll([m0, m1, m2]);
  await m3.process.boot();
  await untilMetric(m3, "etcd_ts_data_disputed 1");
  expect(await valueAt(m3)).toBe(rightValue);
  await m4.process.boot();
  await expectAllRight();
  expect((await m0.client.maintenance.alarmList()).alarms).toEqual([]);
});

test("of two, neither is replaced or loses its old database until the operator decides", async () => {
  const [m0, m1] = await upgradeWithWrongValue(2);
  await bootAll([m0, m1]);
  for (const member of [m0, m1]) await untilMetric(member, "etcd_ts_data_disputed 1");
  expect(await allValues()).toEqual([wrongValue, rightValue]);
  expect([m0, m1].map(keepsFormatOne)).toEqual([true, true]);
  await m0.process.stop();
  rmSync(dirname(databaseFile(m0.process.dataDirectory)), { recursive: true });
  await m0.process.boot();
  await expectAllRight();
  await eventually("the removal of the old database", () => !keepsFormatOne(m1));
});

test("founders that were restored from one snapshot have one vote", async () => {
  cluster = await startWithValue(3);
  const [m0, , m2] = cluster.members as Five;
  await stopAll(cluster.members);
  await changeValue(m0);
  const [wrong, right] = [m0, m2].map(({ process }) => {
    const file = `${process.directory}/saved.db`;
    expect(etcdutl("snapshot", "save", "--data-dir", process.dataDirectory, file).status).toBe(0);
    return file;
  });
  const initial = cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  for (const member of cluster.members) {
    const { name, peerUrl, process } = member;
    rmSync(process.dataDirectory, { recursive: true });
    const flags = [`--name=${name}`, `--initial-cluster=${initial}`, `--initial-advertise-peer-urls=${peerUrl}`];
    const file = member === m2 ? right! : wrong!;
    expect(etcdutl("snapshot", "restore", file, `--data-dir=${process.dataDirectory}`, ...flags).status).toBe(0);
    // Without this file, as after a restore by an earlier release, the founders do not compare their states before they start.
    rmSync(join(process.dataDirectory, "member/pending-restore"));
  }
  await bootAll(cluster.members);
  await untilMetric(m2, "etcd_ts_data_disputed 1");
  expect(await allValues()).toEqual([wrongValue, wrongValue, rightValue]);
  expect(existsSync(join(m2.process.dataDirectory, "member/damaged"))).toBe(false);
});
