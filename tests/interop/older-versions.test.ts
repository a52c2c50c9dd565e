/** The procedures of docs/operations/move.md with Go etcd 3.4 to 3.6. */

import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { Load } from "../../harness/cluster/load.js";
import { kubeadmFlags, MovingMember } from "../../harness/operate/moving-member.js";
import { removeAll } from "../../harness/operate/program.js";
import { fingerprint, ourTool, runTool } from "../../harness/programs/tools.js";
import { foreignPrograms, repository } from "../../harness/repository.js";

const ours = ourTool("etcdutl");
const go36 = [join(foreignPrograms, "etcdutl-3.6")];
const shortLog = { "snapshot-count": "20", "snapshot-catchup-entries": "5" };

afterEach(removeAll);

function needs(...programs) {
  beforeAll(() => void execFileSync("sh", [join(repository, "tests/interop/build.sh"), ...programs]), 900_000);
}

function succeed(...words) {
  const { status, output } = runTool(words);
  expect(status, output).toBe(0);
}

function closing(member) {
  onTestFinished(() => member.client.close());
  return member;
}

/** Starts a member with a compacted history, a lease and authentication. */
async function found(kind, flags) {
  const member = closing(await MovingMember.found(kind, flags));
  const { kv, lease, auth } = member.client;
  await lease.grant(10_000, { id: 77n });
  await kv.put("leased", "v", { lease: 77n });
  await churn(member, 10);
  await auth.roleAdd("reader");
  await auth.roleGrantPermission("reader", { type: "READ", key: "k", prefix: true });
  await auth.userAdd("root", "secret");
  await auth.userGrantRole("root", "root");
  await auth.enable();
  return member;
}

/** Ends with a compaction at a deletion, which versions of etcd have hashed differently. */
async function churn({ client: { kv } }, puts) {
  for (let i = 0; i < puts; i++) await kv.put(`k${i % 7}`, `${i}`);
  await kv.compact((await kv.delete("k0")).header.revision, { physical: true });
  await kv.put("k1", "last");
}

async function addVoter(through, name, kind, flags) {
  const member = closing(await through.addLearner(name, flags));
  await member.start(kind);
  await through.promote(member);
  return member;
}

async function contentsOf({ client: { kv, lease, auth, maintenance } }) {
  const { kvs, header } = await kv.get("", { prefix: true });
  const { grantedTtl, keys } = await lease.timeToLive(77n, { keys: true });
  const { enabled, authRevision } = await auth.status();
  await auth.authenticate("root", "secret");
  const { hash } = await maintenance.hashKv();
  const { perm } = await auth.roleGet("reader");
  return { kvs, revision: header.revision, hash, grantedTtl, keys, enabled, authRevision, perm };
}

async function expectSame([first, ...others]) {
  const contents = await contentsOf(first);
  expect(contents).toMatchObject({ enabled: true, keys: { length: 1 }, perm: { length: 1 } });
  for (const other of others) expect(await contentsOf(other)).toEqual(contents);
}

async function expectVersion(members, version) {
  for (const member of members) await expect.poll(() => member.clusterVersion(), { interval: 250 }).toBe(version);
}

async function lead(target, members) {
  const { leader } = await target.client.maintenance.status();
  for (const member of members) {
    if ((await member.id()) === leader) await member.client.maintenance.moveLeader(await target.id());
  }
}

async function saveSnapshot({ client, program }) {
  const blobs = [];
  for await (const { blob } of client.maintenance.snapshot()) blobs.push(blob);
  const file = join(program.directory, "saved.db");
  writeFileSync(file, Buffer.concat(blobs));
  return file;
}

async function expectRefusedUntouched(member, message) {
  const files = () => fingerprint(member.program.dataDirectory).filter((line) => !/^member(\/LOCK)? /.test(line));
  const before = files();
  await expect(member.start("ours")).rejects.toThrow(message);
  expect(files()).toEqual(before);
}

describe("Go etcd 3.6", () => {
  needs("3.6");

  test("a cluster moves under load, and comes back with a convert or after a downgrade", async () => {
    const a = await found("go3.6", kubeadmFlags["for3.5"]);
    const b = await addVoter(a, "m2", "go3.6", kubeadmFlags["for3.6"]);
    const c = await addVoter(a, "m3", "go3.6", kubeadmFlags["for3.6"]);
    const members = [a, b, c];
    const clients = () => members.map(({ client }) => client);
    const load = new Load({ clients, writers: 3, prefix: "load/", pauseMs: 100 });
    load.start();
    onTestFinished(() => load.stop());
    const move = async (member, kind, signal) => {
      await member.moveTo(kind, signal);
      await load.more(20, 120_000);
    };
    await move(a, "ours");
    await move(b, "ours", "SIGKILL");
    await lead(a, members);
    await churn(a, 10);
    await move(a, "go3.6", "SIGKILL");
    await move(a, "ours");
    await move(c, "ours");
    await expectVersion(members, "3.7");

    await c.program.stop();
    expect(await c.convert()).toContain("etcdctl downgrade enable 3.6");
    await expect(c.start("go3.6")).rejects.toThrow(/3\.7\.0.* is not supported|invalid downgrade/);
    await c.start("ours");

    await a.client.maintenance.downgrade("ENABLE", "3.6");
    await expectVersion(members, "3.6");
    for (const member of members) await move(member, "go3.6", member === a ? "SIGKILL" : "SIGTERM");
    await expect.poll(async () => (await a.client.maintenance.status()).downgradeInfo?.enabled).toBeFalsy();
    await load.stop();
    expect(await load.check(a.client)).toEqual([]);
    await expectSame(members);
  });

  test("learners get snapshots in both directions, move, and are promoted", async () => {
    const flags = { ...kubeadmFlags["for3.6"], ...shortLog };
    const a = await found("go3.6", flags);
    await churn(a, 120);
    const b = await addVoter(a, "m2", "ours", flags);
    expect(b.program.log).toContain("applied snapshot");
    await lead(b, [a, b]);
    const c = closing(await b.addLearner("m3", flags));
    await churn(b, 120);
    await c.start("go3.6");
    expect(c.program.log).toContain("applied snapshot");
    for (const kind of ["go3.6", "ours", "go3.6"]) await c.moveTo(kind, "SIGKILL");
    await b.promote(c);
    await c.client.lease.keepAliveOnce(77n);
    await expectSame([a, b, c]);
  });

  test("a move that is given up before the member has served needs no convert, and can be repeated later", async () => {
    const flags = { ...kubeadmFlags["for3.6"], ...shortLog };
    const a = await found("go3.6", flags);
    const b = closing(await a.addLearner("m2", flags));
    await b.start("go3.6");
    for (const member of [b, a]) await member.program.stop();
    b.program.start(b.flags, { as: "ours" });
    await expect.poll(() => existsSync(join(b.program.dataDirectory, "member/CURRENT"))).toBe(true);
    await b.program.stop("SIGKILL");
    await a.start("go3.6");
    await churn(a, 120);
    await b.start("go3.6");
    await b.moveTo("ours");
    await a.promote(b);
    await expectSame([a, b]);
  });

  test("it applies entries with write ids, which it missed while all members ran etcd-ts", async () => {
    const a = await found("ours", kubeadmFlags["for3.6"]);
    const b = await addVoter(a, "m2", "ours", kubeadmFlags["for3.6"]);
    const c = await addVoter(a, "m3", "ours", kubeadmFlags["for3.6"]);
    await a.client.maintenance.downgrade("ENABLE", "3.6");
    await expectVersion([a, b, c], "3.6");
    await c.program.stop();
    await churn(a, 10);
    await c.moveTo("go3.6");
    await expectSame([a, b, c]);
  });

  test("a single member that was killed comes back with a convert", async () => {
    const member = await found("go3.6", kubeadmFlags["for3.6"]);
    await member.moveTo("ours");
    await expectVersion([member], "3.7");
    await churn(member, 10);
    const contents = await contentsOf(member);
    await member.program.stop("SIGKILL");
    await expect(member.start("go3.6")).rejects.toThrow("is a directory");
    expect(await member.convert()).not.toContain("refuses");
    for (const kind of ["go3.6", "go3.6", "ours", "go"]) {
      await member.moveTo(kind, "SIGKILL");
      expect(await contentsOf(member)).toEqual(contents);
    }
    await expectVersion([member], "3.7");
  });

  test("our snapshot restores for it, and its own etcdutl takes a snapshot of the result", async () => {
    const member = await found("ours", kubeadmFlags["for3.6"]);
    await expectVersion([member], "3.7");
    const contents = await contentsOf(member);
    const file = await saveSnapshot(member);
    succeed(...go36, "snapshot", "restore", file, ...(await member.clearForRestore()));
    await expect(member.start("go3.6")).rejects.toThrow(/3\.7\.0.* is not supported|invalid downgrade/);
    await member.start("ours");
    expect(await contentsOf(member)).toEqual(contents);

    succeed(...ours, "snapshot", "restore", file, "--for-go", "--bump-revision=0", ...(await member.clearForRestore()));
    succeed(...ours, "snapshot", "save", `${file}.3.6`, "--data-dir", member.program.dataDirectory);
    await member.start("go3.6");
    expect(await contentsOf(member)).toEqual(contents);

    succeed(...go36, "snapshot", "restore", `${file}.3.6`, ...(await member.clearForRestore()));
    await member.start("go3.6");
    expect(await contentsOf(member)).toEqual(contents);
  });
});

describe("Go etcd 3.5", () => {
  needs("debian", "3.5", "3.6");
  const flags = kubeadmFlags["for3.5"];

  test("a member is refused untouched until all run 3.6, and so is one that joins", async () => {
    const a = await found("go3.5", flags);
    const b = closing(await a.addLearner("m2", flags));
    await expect(b.start("ours")).rejects.toThrow(/runs etcd 3\.5.*upgrade every member/);
    await b.start("go3.5");
    await a.promote(b);
    const contents = await contentsOf(b);
    for (const kind of ["go3.5", "go3.6", "go3.6"]) {
      await b.program.stop("SIGKILL");
      await expectRefusedUntouched(b, /etcd 3\.5 or older.*upgrade every member/);
      await b.start(kind);
    }
    await a.moveTo("go3.6");
    await expectVersion([a, b], "3.6");
    await b.moveTo("ours", "SIGKILL");
    expect(await contentsOf(b)).toEqual(contents);
  });

  test("its snapshot restores with each etcdutl, and so does one of its directory", async () => {
    const member = await found("go3.5", flags);
    const contents = await contentsOf(member);
    const file = await saveSnapshot(member);
    await member.program.stop("SIGKILL");
    succeed(...ours, "snapshot", "save", `${file}.stopped`, "--data-dir", member.program.dataDirectory);
    for (const [tool, source] of [
      [ours, file],
      [ours, `${file}.stopped`],
      [go36, file],
    ]) {
      succeed(...tool, "snapshot", "restore", source, "--bump-revision=0", ...(await member.clearForRestore()));
      await member.start("ours");
      expect(await contentsOf(member)).toEqual(contents);
      await expectVersion([member], "3.7");
    }
  });

  test("a former member that 3.4 has left in the database must be removed first", async () => {
    const member = closing(await MovingMember.found("go3.4", {}));
    await member.client.kv.put("key", "value");
    const former = await member.id();
    const file = await saveSnapshot(member);
    const etcdctl = join(foreignPrograms, "debian/etcdctl");
    succeed(etcdctl, "snapshot", "restore", file, "--initial-cluster-token=new", ...(await member.clearForRestore()));
    await member.start("go3.4");
    member.flags["snapshot-count"] = "5";
    for (const version of ["3.5", "3.6"]) {
      await member.moveTo(`go${version}`);
      await churn(member, 10);
    }
    await member.program.stop();
    await expectRefusedUntouched(member, `${former.toString(16)} is a voter in the database and absent in the log`);
    await member.start("go3.6");
    await member.client.cluster.memberRemove(former);
    await expectVersion([member], "3.6");
    await member.moveTo("ours");
    expect(await member.client.kv.getText("key")).toBe("value");
  });
});
