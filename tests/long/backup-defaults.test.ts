/** Mistakes and accidents around backups, after which a restore must still give the right data or the operator must be told. */

import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { findRestorePoint, historiesIn, listBackups, takeBackup } from "@etcd-ts/backup";
import { expect, test, vi } from "vitest";
import { shipperOf } from "../../harness/backups/shipper.js";
import { stateOf } from "../../harness/backups/state.js";
import {
  backUp,
  closers,
  put,
  restored,
  root,
  startOther,
  store,
  subject,
  useStoreFixture,
} from "../../harness/backups/store-fixture.js";
import { runTool } from "../../harness/backups/subject.js";
import { Trio } from "../../harness/backups/trio.js";
import { Cluster, until } from "../../harness/cluster/cluster.js";
import { initialCluster, newLayout, startMember, stopAll } from "../../harness/data-files/cluster.js";

useStoreFixture();

const viewOf = async ({ endpoint }) => {
  const { members, servedBy } = await (await fetch(`${endpoint}/console/cluster.json`)).json();
  return members.find(({ id }) => id === servedBy).probe.view.backup;
};

async function backedUp(member = subject) {
  const { revision } = (await member.client.kv.get("a")).header;
  await until("a backup", 90_000, async () => (await viewOf(member)).revision >= revision || undefined);
}

async function startTrio() {
  const trio = new Trio();
  closers.push(() => trio.stop());
  await trio.start(join(root, "trio"));
  return trio;
}

test("doctor and the lag name the follower whose --backup-url leads to another directory, and no other", async () => {
  // This path depends on the working directory, as others depend on the machine.
  const cwd = process.cwd();
  closers.push(async () => process.chdir(cwd));
  process.chdir(root);
  const cluster = await Cluster.start({
    kinds: ["ours", "ours", "ours"],
    flags: ["--backup-url=/proc/self/cwd/store"],
  });
  closers.push(() => cluster.close());
  const leader = await cluster.leader();
  const [apart, sharing] = cluster.members.filter((member) => member !== leader);
  await apart.process.stop();
  process.chdir(subject.dataDirectory);
  await apart.process.boot();
  const viewAt = ({ process }) => viewOf({ endpoint: `http://${process.endpoint}` });
  await until("an obstacle", 200_000, () => sleep(1000).then(async () => (await viewAt(apart)).obstacle));
  expect([(await viewAt(apart)).lagSeconds > 60, (await viewAt(sharing)).lagSeconds]).toEqual([true, 0]);
  const { stdout } = await runTool("etcdctl", `--endpoints=${leader.process.endpoint}`, "doctor", "-w", "json").catch(
    (error) => error,
  );
  expect(JSON.parse(stdout).checks.filter(({ check }) => check === "backup")).toMatchObject([
    { severity: "critical", message: expect.stringContaining(`do not arrive in the store of ${apart.name}`) },
  ]);
});

test("a founder waits while its backup directory cannot be made, and founds once it can", async () => {
  await subject.wipe();
  const starting = subject.start({ "backup-url": join(root, "mount/store") });
  expect(await Promise.race([starting, sleep(4000, "waits")])).toBe("waits");
  mkdirSync(join(root, "mount"));
  await starting.then(() => backedUp());
  expect(readdirSync(join(root, "mount/store"))).not.toContain(".writable");
});

async function saveSnapshot() {
  const file = join(root, "snapshot.db");
  await runTool("etcdctl", `--endpoints=${subject.endpoint}`, "snapshot", "save", file);
  return file;
}

test.each([
  ["backup-url", "etcd-cluster"],
  ["backup-dir", "etcd-cluster"],
  ["backup-url", "another"],
])("the backups after a snapshot's restore become current: --%s, token %s", async (flag, token) => {
  const file = await put("a").then(saveSnapshot);
  await put("lost").then(() => backUp({}, []));
  await subject.restore(file, `--initial-cluster-token=${token}`);
  await put("b").then(() => subject.stop());
  await subject.start({ [flag]: store });
  await until("a current successor", 60_000, async () =>
    (await listBackups(store)).find(({ predecessor, status }) => predecessor && status === "current"),
  );
  expect(await restored()).toEqual(await stateOf(subject.client));
});

test("a snapshot that was restored while the original still lived does not succeed it", async () => {
  const file = await put("a").then(saveSnapshot);
  await subject.stop();
  const [data, original] = [subject.dataDirectory, join(root, "original")];
  cpSync(data, original, { recursive: true });
  await subject.restore(file).then(() => subject.stop());
  const production = await startOther("original");
  await put("b", "1", production);
  await takeBackup(production.client, store, { fullIntervalMs: 1e12, keptMs: 0 });
  await subject.start({ "backup-url": store });
  const { kind } = await until("an obstacle", 60_000, async () => (await viewOf(subject)).obstacle);
  expect(kind).toBe("undecided");
  expect(await listBackups(store)).not.toContainEqual(expect.objectContaining({ predecessor: expect.anything() }));
});

test("a drill from a snapshot, at another address, does not succeed an original that is stopped", async () => {
  const file = await put("a").then(saveSnapshot);
  await backUp({}, []).then(() => subject.stop());
  const drill = await startOther("drill");
  await drill.restore(file).then(() => drill.stop());
  await drill.start({ "backup-url": store });
  await until("an attempt", 60_000, async () => {
    const { failures, revision } = await viewOf(drill);
    return failures + revision > 0 || undefined;
  });
  expect(await historiesIn(store)).toHaveLength(1);
});

test("a restored snapshot of another cluster is not backed up into the store", async () => {
  const other = await startOther("other");
  await takeBackup(other.client, store, { fullIntervalMs: 1e12, keptMs: 0 });
  await subject.restore(await put("a").then(saveSnapshot)).then(() => subject.stop());
  await subject.start({ "backup-url": store });
  await until("a refusal", 60_000, async () => (await viewOf(subject)).failures > 0 || undefined);
  expect(await historiesIn(store)).toHaveLength(1);
});

test("a --restore-from that is left over from a move to another store does not bring the old state back", async () => {
  await put("a").then(() => backUp({}, []));
  const own = join(root, "own");
  const flags = { "restore-from": store, "backup-url": own };
  await subject.wipe().then(() => subject.start(flags));
  await put("b").then(() => backedUp());
  await subject.wipe();
  const [{ id }] = await historiesIn(own);
  await expect(subject.start(flags)).rejects.toThrow(`has gone on in its own backup store, in history ${id}`);
  await subject.start({ ...flags, "abandon-history": id });
  expect((await subject.client.kv.get("b")).count).toBe(0);
  // The override acts only once.
  await put("c").then(() => backedUp());
  await subject.wipe();
  const ids = (await historiesIn(own)).map((history) => history.id);
  await expect(subject.start({ ...flags, "abandon-history": id })).rejects.toThrow(`--abandon-history=${ids}`);
  await subject.start({ ...flags, "abandon-history": ids.join() });
});

test.each([
  ["needs no snapshot after the leader that it has followed", true, 0],
  ["compares a snapshot after another one", false, 1],
])("if a compaction has left little to compare, a new leader %s", async (_, hasFollowed, snapshotCount) => {
  const trio = await startTrio();
  const [first, second] = trio.members;
  for (const value of "123") await put("a", value, first);
  await first.client.kv.compact(4, { physical: true });
  const before = await shipperOf(first);
  await before.ship().then(before.close);
  const { journalId } = await first.client.maintenance.journal({ afterIndex: 0 });
  const snapshot = vi.spyOn(second.client.maintenance, "snapshot");
  const next = await shipperOf(second, { leaderJournalId: hasFollowed ? journalId : 1n });
  await put("b", "1", second).then(next.ship);
  expect([snapshot.mock.calls.length, next.seen.history]).toEqual([snapshotCount, before.seen.history]);
  expect(await restored()).toEqual(await stateOf(second.client));
});

test("the leader takes a full backup after a member was outvoted", async () => {
  const layout = await newLayout(3);
  const flags = { "backup-url": store, "election-timeout": 1000 };
  const members = await Promise.all([0, 1, 2].map((i) => startMember(layout, root, i, { flags })));
  closers.push(() => stopAll(members));
  const [first, ...others] = members.toSorted((a, b) => b.member.isLeader - a.member.isLeader);
  const { client } = others[0].client;
  await client.kv.put("a", "1");
  await backedUp({ client, endpoint: first.endpoints[0] });
  first.member.quarantine.outvoted("its hash differs");
  await until("a second full backup", 60_000, async () => (await historiesIn(store))[0].chains[1]);
  await client.kv.put("b", "1");
  await expect.poll(() => restored(), { timeout: 60_000 }).toEqual(await stateOf(client));
});

test("a time at which the backed-up follower was stopped is approximate", async () => {
  const trio = await startTrio();
  const leader = await trio.leader();
  const follower = trio.members.find((member) => member !== leader);
  const backUpFollower = () => takeBackup(follower.client, store, { fullIntervalMs: 1e12, keptMs: 0 });
  await put("a", "1", leader).then(() => sleep(3000));
  await backUpFollower().then(() => follower.stop());
  const { revision } = (await put("a", "2", leader)).header;
  const time = await sleep(2000).then(() => new Date());
  await trio.restart(follower, { keepsJournal: true });
  await sleep(1000).then(backUpFollower);
  const { candidateRevisions } = await findRestorePoint(store, undefined, { time });
  expect(candidateRevisions).toEqual({ first: revision - 1, last: revision });
});

test.each([
  ["with a log, which a repair would take for a member's", false, () => ({})],
  [
    "with --join",
    true,
    (layout) => ({
      "initial-cluster": undefined,
      "cluster-size": 3,
      join: layout.peerUrls.join(),
      "join-token-file": join(root, "token"),
    }),
  ],
])("an unfinished restore is refused %s", async (_, isEarly, flagsOf) => {
  const [layout, file] = [await newLayout(3), await saveSnapshot()];
  const member = join(root, "m0/member");
  await runTool(
    ...["etcdutl", "snapshot", "restore", file, `--data-dir=${root}/m0`, "--name=m0", "--initial-cluster-token=files"],
    ...[`--initial-cluster=${initialCluster(layout)}`, `--initial-advertise-peer-urls=${layout.peerUrls[0]}`],
  );
  if (isEarly) for (const name of readdirSync(member)) rmSync(join(member, name), { recursive: true });
  writeFileSync(join(member, "UNFINISHED_RESTORE"), "");
  writeFileSync(join(root, "token"), "t".repeat(32));
  const start = startMember(layout, root, 0, { flags: flagsOf(layout) });
  await expect(Promise.race([start, sleep(20_000)])).rejects.toThrow("has not finished");
});

test("a member that is stopped right after its database file was deleted keeps its data", async () => {
  const file = await put("a").then(saveSnapshot);
  // The log of a restored member does not have its keys.
  await subject.restore(file);
  const member = join(subject.dataDirectory, "member");
  const path = () => join(member, readFileSync(join(member, "CURRENT"), "utf8").split(" ")[0], "data.mdb");
  for (const name of [path(), join(member, "snap/db/data.mdb")]) rmSync(name);
  await subject.stop();
  expect(existsSync(path())).toBe(true);
  await subject.start();
  expect((await subject.client.kv.get("a")).count).toBe(1);
});
