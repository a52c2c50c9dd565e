/** Backups of Go etcd, which keeps no journal: exact where a backup was taken, and labeled between. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ContinuousBackup, findRestorePoint, Repository, takeBackup } from "@etcd-ts/backup";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test } from "vitest";
import { checkRandomHistory } from "../../harness/backups/random-history.js";
import { checkMembersAsSources } from "../../harness/backups/sources.js";
import { restoredStateOf } from "../../harness/backups/state.js";
import { rootPassword, Subject } from "../../harness/backups/subject.js";
import { Cluster, until } from "../../harness/cluster/cluster.js";
import { memberEnvironment } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

test("a restore equals the whole state at its revision, or says what is approximate, or names why it fails", async () => {
  const counts = await checkRandomHistory("go", 3, 120);
  for (const name of ["exact", "approximate", "restores"]) expect(counts[name], name).toBeGreaterThan(0);
});

test("a learner and a member without a quorum are backed up, and say so", () => checkMembersAsSources("go"));

test("an encrypted history goes on after a restart and a compaction, and not after a wipe", async () => {
  const root = mkdtempSync(join(tmpdir(), "etcd-backup-"));
  const subject = await Subject.start("go", join(root, "data"));
  const recipients = [await identityToRecipient(await generateIdentity())];
  const backups = await Repository.open(join(root, "store"), { recipients });
  onTestFinished(() => Promise.all([subject.stop(), backups.close()]).then(() => rmSync(root, { recursive: true })));
  const options = { fullIntervalMs: 1e12, keptMs: 1, newHistory: "refuse" };
  await subject.client.kv.put("precious", "1");
  const { history } = await takeBackup(subject.client, backups, options);
  await subject.client.kv.compact((await subject.client.kv.put("a", "1")).header.revision, { physical: true });
  await subject.stop().then(() => subject.start());
  expect(await takeBackup(subject.client, backups, options)).toMatchObject({ history, revision: 3 });
  await subject.wipe().then(() => subject.start());
  await subject.stop().then(() => subject.start());
  for (let i = 0; i < 9; i++) await subject.client.auth.status();
  for (let i = 0; i < 9; i++) await subject.client.kv.put("precious", "other");
  await expect(takeBackup(subject.client, backups, options)).rejects.toThrow("the keys at revision 3 differ");
});

test.each([
  ["refuse", false],
  ["unless-proven", true],
] as const)(
  "when only older keys are left within one term, %s begins a history: %s",
  async (newHistory, isNewHistory) => {
    const root = mkdtempSync(join(tmpdir(), "etcd-backup-"));
    const subject = await Subject.start("go", join(root, "data"));
    const backups = await Repository.open(join(root, "store"));
    onTestFinished(() => Promise.all([subject.stop(), backups.close()]).then(() => rmSync(root, { recursive: true })));
    const options = { fullIntervalMs: 1e12, keptMs: 0, newHistory };
    for (const key of ["older", "last"]) await subject.client.kv.put(key, "1");
    await takeBackup(subject.client, backups, options);
    for (const value of "23") await subject.client.kv.put("last", value);
    await subject.client.kv.compact(5, { physical: true });
    expect(await takeBackup(subject.client, backups, options)).toMatchObject({ isNewHistory, revision: 5 });
  },
);

test("a continuous backup goes on after a change of roles, and notices other data between two shipments", async () => {
  const root = mkdtempSync(join(tmpdir(), "etcd-backup-"));
  const cluster = await Cluster.start({ kinds: ["go"] });
  const [{ client, process }] = cluster.members;
  const backups = await Repository.open(root);
  const shipper = new ContinuousBackup(client, backups, { fullIntervalMs: 1e12, keptMs: 0 });
  onTestFinished(async () => {
    await shipper.close().then(() => cluster.close());
    rmSync(`${process.dataDirectory}.other`, { recursive: true, force: true });
    rmSync(root, { recursive: true });
  });
  const swapData = async () => {
    const [data, other] = [process.dataDirectory, `${process.dataDirectory}.other`];
    await process.stop({ force: true });
    renameSync(data, `${data}.old`);
    if (existsSync(other)) renameSync(other, data);
    renameSync(`${data}.old`, other);
    await process.boot();
    await cluster.leader();
  };
  // The second life is prepared first, and ends as the first does, so that the watch itself notices nothing.
  await client.kv.put("a", "second life");
  await client.kv.put("b", "first life");
  await client.kv.delete("a");
  await client.auth.roleAdd("role");
  for (const key of "vwxyz") await client.kv.put(key, "second life");
  await swapData();
  const ship = () => shipper.ship().then(() => shipper.settled());
  await client.kv.put("a", "first life").then(ship);
  await client.auth.roleAdd("role").then(ship);
  await client.kv.put("b", "first life");
  await client.kv.delete("a").then(ship);
  const [first, ...others] = await backups.histories();
  expect(others).toEqual([]);
  await swapData();
  await expect(ship()).rejects.toThrow("the member was replaced");
  await ship();
  const { keys } = await restoredStateOf(await findRestorePoint(backups, undefined, { history: first.id }));
  expect([keys, (await backups.histories()).length]).toEqual([["b=first life 3 3 1 0"], 2]);
});

test("after a wipe with authentication on, --follow exits, or with --new-history goes on", async () => {
  const root = mkdtempSync(join(tmpdir(), "etcd-backup-"));
  const port = await freePort();
  const subject = await Subject.start("go", join(root, "data"));
  onTestFinished(() => subject.stop().then(() => rmSync(root, { recursive: true })));
  /** The commands reach the member only when it has authentication on. */
  const fill = async (count) => {
    const { auth, kv } = subject.client;
    for (let i = 0; i < count; i++) await kv.put("a", `${count}`);
    await auth.userAdd("root", rootPassword);
    await auth.userGrantRole("root", "root");
    await auth.enable();
    await subject.stop().then(() => subject.start({}, port));
  };
  const follow = (name, ...more) => {
    const words = [
      `--endpoints=127.0.0.1:${port}`,
      `--user=root:${rootPassword}`,
      "--command-timeout=5s",
      "backup",
      "--follow",
    ];
    const child = spawn("node", [join(repository, "bin/etcdctl"), ...words, join(root, name), ...more], {
      env: memberEnvironment,
    });
    onTestFinished(() => void child.kill("SIGKILL"));
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
    const prints = (pattern) => until(`${pattern}`, 60_000, async () => pattern.test(output) || undefined);
    return { prints, exit: once(child, "exit") };
  };
  await fill(300);
  const [plain, renewing] = [follow("plain"), follow("renewing", "--new-history")];
  await Promise.all([plain.prints(/Following/), renewing.prints(/Following/)]);
  await subject.wipe().then(() => subject.start());
  await fill(1);
  await renewing.prints(/is new, and the earlier ones are kept/);
  await plain.prints(/has backups of another history.*--new-history" once to keep both in this one\n/);
  expect(await plain.exit).toEqual([1, null]);
});
